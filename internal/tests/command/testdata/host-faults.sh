# For TestHostFaults, as the first process of new PID, mount and network namespaces.
set -eu
[ $$ = 1 ]
meros=$1
cd "$2"
export MEROS_CONFIG="$2/contexts"
mount -t proc proc /proc
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /dev/shm
mkdir -m 755 /run/etc
cp -a /etc/passwd /etc/group /etc/protocols /etc/alternatives /run/etc
mount --bind /run/etc /etc
ip link set lo up

replace() { echo 'nameserver 127.0.0.53' > /run/etc/new; chmod 644 /run/etc/new; mv /run/etc/new /run/etc/resolv.conf; }
await() { echo "waiting for: $*"; until "$@" > /dev/null 2>&1; do sleep 0.2; done; }
slave() {
  "$meros" slave --master 127.0.0.1:5050 --work-dir "$PWD/slave" --resources 'cpus:4;mem:1024' --mesos-compat \
    --discovery on --isolation process,namespace,bridge --bridge 172.30.0.0/24 &
  pid=$!
}
inside() { "$meros" exec probe -- "$@"; }
resolves() { inside grep -q 'nameserver 198' /etc/resolv.conf; }
reported() { "$meros" status | grep 'iptables -I FORWARD'; }

replace
iptables -P FORWARD DROP
umask 027
"$meros" master --work-dir "$PWD/master" &
slave
await reported
if "$meros" doctor > found; then exit 1; fi
sed -n 's/^ *Run: //p' found | sh
"$meros" doctor --master 127.0.0.1:5050

"$meros" run --name probe --cpus 1 --mem 64 -- sleep 1000 &
await inside true
resolves
[ "$(inside stat -c %a stdout)" = 644 ]
inside curl -fsS http://127.0.0.1:5051/state | grep -F '"frameworks":[]'
curl -fsS --noproxy '*' http://127.0.0.1:5051/state | grep -q probe

replace
await resolves
kill $pid
wait $pid
replace
slave
await resolves
grep 127.0.0.53 /etc/resolv.conf
