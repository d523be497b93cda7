#!/usr/bin/env bash
# Runs a command under another Linux than this machine's: a kernel of Debian in QEMU, emulated where there is no KVM.
#
#   [KERNEL=linux-image-amd64] [FS=ext4] [MEMORY=6G] [ACCEL=kvm|tcg] test/kernel.sh COMMAND...
#
# KERNEL is the name of a package, which is downloaded and not installed, or its file. The command is root on two
# processors, with this directory, environment and files, which it can only read. TMPDIR is an empty disk with FS;
# cgroups are of version 2; the only network is loopback. The exit code is the command's.
# ACCEL=tcg emulates in spite of a /dev/kvm: inside a VM, that may be unable to boot a kernel.
# Needs apt, and the packages qemu-system-x86, busybox-static, cpio, kmod and xz-utils.
set -euo pipefail
[ $# -gt 0 ] || { echo "usage: $0 COMMAND..." >&2; exit 2; }
: "${KERNEL:=linux-image-amd64}" "${FS:=ext4}" "${MEMORY:=6G}"
for program in qemu-system-x86_64 busybox cpio depmod xz "mkfs.$FS"; do
  command -v "$program" >/dev/null || { echo "$0: $program is not installed" >&2; exit 2; }
done
tree=$(cd "$(dirname "$0")/.." && pwd)/.cache/kernels/$(basename "$KERNEL")
work=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; rm -rf "$work"' EXIT

unpack() {
  local file=$KERNEL name
  if [ ! -f "$file" ]; then
    name=$(apt-cache depends "$KERNEL" | awk '/Depends: linux-image-/ {print $2}') # of a metapackage
    (cd "$work" && apt-get -qq -o APT::Sandbox::User=root download "${name:-$KERNEL}")
    file=$(echo "$work"/*.deb)
  fi
  rm -rf "$tree.part"
  dpkg-deb -x "$file" "$tree.part"
  [ -d "$tree.part/lib" ] || ln -s usr/lib "$tree.part/lib"
  depmod -b "$tree.part" "$(ls "$tree.part/lib/modules")"
  mv "$tree.part" "$tree"
}
mkdir -p "$(dirname "$tree")"
{ flock 3 && { [ -d "$tree" ] || unpack; }; } 3>"$tree.lock"

mkdir -p "$work"/ram/{dev,modules,host}
cp "$(command -v busybox)" "$work/ram/"
modprobe -d "$tree" -S "$(ls "$tree/lib/modules")" --show-depends -a \
  virtio_pci virtio_blk virtio_console 9pnet_virtio 9p loop "$FS" |
  awk '$1 == "insmod" && !seen[$2]++ {print 100 + NR, $2}' | while read -r order module; do
  xz -dcf "$module" >"$work/ram/modules/$order.ko"
done
cat >"$work/ram/init" <<EOF
#!/busybox sh
for module in /modules/*; do /busybox insmod \$module; done
/busybox mount -t 9p -o ro,trans=virtio,cache=loose,msize=512000 host /host
/busybox mount -t devtmpfs dev /host/dev
/busybox mount -t proc proc /host/proc
/busybox mount -t sysfs sys /host/sys
/busybox mount -t cgroup2 cgroup /host/sys/fs/cgroup
/busybox mount -t $FS /host/dev/vda /host$work/tmp
/busybox ln -s /proc/self/fd /host/dev/fd
/busybox ip link set lo up
exec /busybox switch_root /host $BASH $work/command
EOF
chmod +x "$work/ram/init"
(cd "$work/ram" && find . | cpio -o -H newc --quiet) >"$work/initrd"
{
  export -p
  echo "export TMPDIR=$work/tmp; ulimit -n 524288; echo +memory +cpu >/sys/fs/cgroup/cgroup.subtree_control"
  echo "(cd ${PWD@Q} && exec ${*@Q}) </dev/null 2>&1 | cat >/dev/vport*p1"
  # shellcheck disable=SC2016
  echo 'echo "exit code ${PIPESTATUS[0]}"; busybox poweroff -nf'
} >"$work/command"
mkdir "$work/tmp"
truncate -s 24G "$work/disk"
"mkfs.$FS" -q "$work/disk"

mkfifo "$work/output"
cat "$work/output" &
accel=tcg
[ ! -w /dev/kvm ] || accel=kvm
qemu-system-x86_64 -accel "${ACCEL:-$accel}" -cpu max -smp 2 -m "$MEMORY" -nodefaults -display none -no-reboot \
  -kernel "$tree"/boot/vmlinuz-* -initrd "$work/initrd" -append 'console=ttyS0 quiet panic=-1' \
  -virtfs local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap \
  -drive "file=$work/disk,format=raw,if=virtio,cache=unsafe,discard=unmap" -serial "file:$work/console" \
  -chardev "file,id=output,path=$work/output" -device virtio-serial -device virtserialport,chardev=output &
wait $!
wait
code=$(sed -n 's/^exit code \([0-9]*\).*/\1/p' "$work/console")
[ "$code" = 0 ] || cat "$work/console" >&2
exit "${code:-2}"
