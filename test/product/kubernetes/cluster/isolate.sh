# Hides the machine from Kubernetes and Docker, and runs the given command. This shell is process 1
# of new namespaces, and starts in the folder of the run's state.
set -euo pipefail
[ $$ -eq 1 ] || { echo "Run make kubernetes instead" >&2 && exit 2; }

mkdir var-lib var-log etc-changes etc-work
mount --no-mtab -t tmpfs tmpfs /run
mount --bind var-lib /var/lib
mount --bind var-log /var/log
mount -t overlay -o lowerdir=/etc,upperdir=etc-changes,workdir=etc-work overlay /etc
rm -rf /etc/resolv.conf /etc/hosts /etc/docker
mount --bind /dev/null /dev/kmsg

# Mounted anew, each hierarchy shows only the cgroup of this run.
mount -t sysfs -o ro sysfs /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
for controllers in $(cut -d: -f2 /proc/self/cgroup); do
  folder=/sys/fs/cgroup/${controllers#name=}
  mkdir "$folder"
  mount -t cgroup -o "${controllers/name=/none,name=}" cgroup "$folder"
done

# The kubelet insists on these settings of the whole machine, so it gets files that only show them.
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys
while read -r setting value; do
  file=$(mktemp -p /run)
  echo "$value" >"$file"
  mount --bind "$file" "/proc/sys/$setting"
done <<END
kernel/keys/root_maxbytes 25000000
kernel/keys/root_maxkeys 1000000
kernel/panic 10
kernel/panic_on_oops 1
vm/overcommit_memory 1
vm/panic_on_oom 0
END
mount --make-rshared /

# The shell stays, since process 1 has to reap orphans.
STET_TEST_INSIDE=1 "$@" &
wait $!
