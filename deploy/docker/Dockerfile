# docker build --tag stet --file deploy/docker/Dockerfile \
#   --build-arg REVISION="$(git describe --always --dirty --abbrev=12 --exclude='*')" .
#
# Built from a checkout and nothing else; installs exactly what package-lock.json names.
FROM node:26-bookworm-slim AS build
RUN apt-get update \
  && apt-get install --yes --no-install-recommends make \
  && rm -rf /var/lib/apt/lists/*
WORKDIR /stet
# The dependencies are a layer of their own, which a change of the sources leaves in place.
COPY package.json package-lock.json .npmrc Makefile LICENSE ./
RUN make node_modules/.stet-setup
COPY tsconfig.json ./
COPY proto proto
COPY cluster cluster
COPY src src
COPY deploy/packages deploy/packages
COPY README.md CHANGELOG.md ./
COPY deploy/README.md deploy/README.md
COPY docs docs
# What --version says of the checkout, whose history stays outside.
ARG REVISION
RUN make build
# What the bundle does not contain stays: the native packages of this platform, and its own Node.
RUN npm prune --omit=dev \
  && rm -rf node_modules/node-linux-*/include node_modules/node-linux-*/share \
  && find node_modules/rocksdb-native/prebuilds -mindepth 1 -maxdepth 1 \
    ! -name "linux-$(node -p process.arch)" -exec rm -rf {} + \
  && ln -s "node-linux-$(node -p process.arch)" node_modules/node-linux

FROM debian:bookworm-slim
# The storage engine is linked against libatomic, which the base image does not have.
RUN apt-get update \
  && apt-get install --yes --no-install-recommends libatomic1 libstdc++6 \
  && rm -rf /var/lib/apt/lists/* \
  && groupadd --gid 1000 stet \
  && useradd --uid 1000 --gid stet --no-create-home --home-dir /var/lib/stet \
    --shell /usr/sbin/nologin stet \
  && install --directory --owner=stet --group=stet /var/lib/stet
COPY --from=build /stet/package.json /stet/LICENSE /opt/stet/
COPY --from=build /stet/node_modules /opt/stet/node_modules
COPY --from=build /stet/src/cli/launcher.js /opt/stet/src/cli/
COPY --from=build /stet/.build/revision /stet/.build/licences.txt /stet/.build/sbom.cdx.json /stet/.build/*.mjs /opt/stet/.build/
COPY --from=build /stet/.build/ui /opt/stet/.build/ui
COPY --from=build /stet/.build/library /opt/stet/.build/library
COPY --from=build /stet/.build/templates /opt/stet/.build/templates
COPY deploy/docker/healthcheck.js /opt/stet/deploy/docker/
RUN ln -s /opt/stet/src/cli/launcher.js /usr/local/bin/stet \
  && ln -s /opt/stet/node_modules/node-linux/bin/node /usr/local/bin/node
# The first node and command keep what they have compiled, which spares each start half its work.
RUN timeout 30 stet server --base-dir /tmp/first --listen-mode unix > /tmp/first.log; \
  rm -r /tmp/first /tmp/first.log && ls /opt/stet/.build/compiled-* && stet --version

USER 1000:1000
WORKDIR /opt/stet
# Fails here rather than at the first start if a library that the native packages need is missing.
RUN stet --version && node -e 'import("rocksdb-native"); import("@duckdb/node-api")'
# The only folder that is written to, beside /tmp. Any setting of base-dir overrides a preset.
ENV STET_PRESET_BASE_DIR=/var/lib/stet
VOLUME /var/lib/stet
EXPOSE 8080 9070 5122
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s --retries=3 \
  CMD ["node", "/opt/stet/deploy/docker/healthcheck.js"]
ENTRYPOINT ["stet"]
CMD ["server"]
