# Builds the Dockerfile with Buildah. builds.ts runs this in a mount namespace of its own.
set -euo pipefail
[ $$ -eq 1 ] || { echo "Run make kubernetes instead" >&2 && exit 2; }
checkout=$1 debian=$2 work=$3 archive=$4

# Buildah keeps a cache in /var/lib, whatever its root is.
mount -t tmpfs tmpfs /var/lib
export TMPDIR=$work
buildah() {
  command buildah --root "$work/root" --runroot "$work/run" --storage-driver overlay "$@"
}

base=$(buildah from scratch)
buildah add "$base" "$debian" /
buildah config --env PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$base"
buildah commit --rm "$base" docker.io/library/debian:bookworm-slim

# The stage that builds uses this machine's registry, and trusts the same authorities.
ln -s ../lib/npm/bin/npm-cli.js "$work/node/bin/npm"
cp "${NODE_EXTRA_CA_CERTS:-/etc/ssl/certs/ca-certificates.crt}" "$work/node/authorities.crt"
base=$(buildah from --pull-never docker.io/library/debian:bookworm-slim)
buildah add "$base" "$work/node" /usr/local
# Node needs this library, so its own image has it.
atomic=$(ldd "$work/node/bin/node" | awk '$1 == "libatomic.so.1" { print $3 }')
buildah add "$base" "$(realpath "$atomic")" /usr/lib/libatomic.so.1
buildah config --env NODE_EXTRA_CA_CERTS=/usr/local/authorities.crt \
  --env "npm_config_registry=$(npm config get registry)" "$base"
buildah commit --rm "$base" docker.io/library/node:26-bookworm-slim

cd "$checkout"
buildah build --isolation chroot --pull-never --format docker --build-arg REVISION=dockerfile \
  --ignorefile deploy/docker/Dockerfile.dockerignore --file deploy/docker/Dockerfile --tag stet .
buildah push stet "docker-archive:$work/image.tar:stet:latest"
mkdir -p "$(dirname "$archive")"
mv "$work/image.tar" "$archive"
