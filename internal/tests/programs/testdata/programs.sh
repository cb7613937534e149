# Each case begins with ###, its name, and the places where the sample runs it. It is the script of a
# task with one cpu and 1024 MB, and runs with bash -e after these functions. LIMITED is empty on a
# slave that has no cgroups. The cases of one slave share its loopback, so no two have the same port.

set -o pipefail
trap 'echo "line $LINENO has failed: $BASH_COMMAND"; tail -n 10 *.log 2>/dev/null | cut -c -300' ERR

# await COMMAND... polls until the command succeeds, or the server that was started last has ended.
await() { until "$@" >await.log 2>&1; do kill -0 $!; sleep 0.2; done; }

is() { [ "$1" = "$2" ] || { echo "got \"$1\", want \"$2\""; false; }; }

# sees WHAT VALUE MOST checks a size that a program has derived from what it takes for the machine.
sees() { [ -z "$LIMITED" ] || [ "$2" -le "$3" ] || { echo "$1 is $2, want at most $3"; false; }; }

MiB=$((1 << 20))

### mongodb host
mkdir db
/var/cache/meros/mongodb/bin/mongod --dbpath db >mongod.log &
await grep 'Waiting for connections' mongod.log
sees 'the cache in MB' "$(grep -o -m1 'cache_size=[0-9]*M' mongod.log | tr -dc 0-9)" 512

### java none
cat >Size.java <<'END'
public class Size {
  public static void main(String[] args) {
    System.out.println(Runtime.getRuntime().maxMemory() + " " + Runtime.getRuntime().availableProcessors());
  }
}
END
java Size.java >size
read -r heap cpus <size
sees 'the heap' "$heap" $((256 * MiB))
sees 'the number of cpus' "$cpus" 1

### dask host
cat >size.py <<'END'
import dask.bag, dask.system, distributed.system
if __name__ == "__main__":
    print(dask.bag.range(100, npartitions=4).sum().compute(), distributed.system.MEMORY_LIMIT, dask.system.CPU_COUNT)
END
/var/cache/meros/slurm-clients/bin/python size.py >size
read -r sum memory cpus <size
is "$sum" 4950
sees 'the memory' "$memory" $((1024 * MiB))
# With cgroup v1, Dask finds its quota only on a host that mounts cpu and cpuacct together.
if [ -e /sys/fs/cgroup/cpu.max ] || [ -e /sys/fs/cgroup/cpu,cpuacct ]; then
  sees 'the number of cpus' "$cpus" 1
fi

### joblib host
/usr/bin/python3 -c 'from joblib import *; print(sum(Parallel(n_jobs=2)(delayed(abs)(-n) for n in range(10))), cpu_count())' >size
read -r sum cpus <size
is "$sum" 45
sees 'the number of cpus' "$cpus" 1

### multiprocessing host
is "$(/usr/bin/python3 -c 'import multiprocessing; print(multiprocessing.Manager().list([1, 2]))')" '[1, 2]'

### directories host rootless
# Given a link, tar and find see no files, and Node's main module has another name.
mkdir -p .cache src
echo 'import {fileURLToPath} from "url"; console.log(process.argv[1] === fileURLToPath(import.meta.url))' >src/main.mjs
files() { tar -tf "$1" | grep -c main.mjs; }
tar --exclude='.*' -cf /tmp/home.tar "$HOME"
is "$(files /tmp/home.tar)" 1
(cd; tar -cf /tmp/pwd.tar "$PWD")
is "$(files /tmp/pwd.tar)" 1
is "$(find "$(/usr/bin/python3 -c 'import tempfile; print(tempfile.gettempdir())')" -name main.mjs | wc -l)" 1
is "$(node "$HOME/src/main.mjs") $(node "$TMPDIR/src/main.mjs")" 'true true'
is "$HOME $TMPDIR $MESOS_SANDBOX $MESOS_DIRECTORY" "$(pwd -P) $PWD $PWD $(realpath ~)"
/usr/bin/python3 -c 'import os, tempfile; os.rename(tempfile.mkstemp()[1], "renamed"); os.rename("renamed", os.path.expanduser("~/.cache/kept"))'

### chromium host
# Its own sandbox needs user namespaces, which tasks are denied. The other flags keep it off the network.
echo '<script>document.write(6 * 7)</script>' >page.html
chromium --headless --no-sandbox --disable-gpu --no-first-run --disable-background-networking --disable-component-update \
  --disable-sync --host-resolver-rules='MAP * ~NOTFOUND' --user-data-dir="$HOME/profile" --dump-dom "file://$PWD/page.html" >page.log 2>chromium.log
grep -q '>42' page.log

### ssh-agent rootless
ssh-keygen -q -t ed25519 -N '' -C mine -f key
ssh-agent sh -c 'ssh-add -q key && ssh-add -l' >keys.log
grep -q mine keys.log

### gpg bridge
gpg --batch --passphrase '' --quick-generate-key me@example.org future-default 2>gpg.log
is "$(echo hello | gpg --encrypt -r me@example.org 2>>gpg.log | gpg --decrypt 2>>gpg.log)" hello

### venv host
# The test has the slave fetch this environment as an archive.
is "$(venv/bin/python -c 'import os, sys; print(os.path.basename(sys.prefix))')" venv

### debuggers traced
echo 'int main(void) { return 0; }' >empty.c
cc -fsanitize=address -o checked empty.c
works() { if "$@" >>debuggers.log 2>&1; then echo yes; else echo no; fi; }
is "$(works strace true) $(works gdb -batch -nx -ex run /bin/true) $(works ./checked)" "$TRACED $TRACED $TRACED"

### redis bridge
redis-server --appendonly yes >redis.log &
await redis-cli ping
is "$(redis-cli set key value) $(redis-cli get key)" 'OK value'
redis-cli bgsave
await grep 'Background saving terminated with success' redis.log

### nginx rootless
mkdir html
echo hello >html/index.html
cat >nginx.conf <<'END'
daemon off;
worker_processes auto;
pid nginx.pid;
events {}
http {
  access_log off;
  client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
  server { listen 8081; root html; }
}
END
/usr/sbin/nginx -p "$PWD" -c nginx.conf -e stderr &
await curl -fsS 127.0.0.1:8081
is "$(curl -fsS 127.0.0.1:8081)" hello
/usr/sbin/nginx -p "$PWD" -c nginx.conf -e stderr -s quit
wait $!

### mariadb host
mariadb-install-db --no-defaults --datadir="$PWD/db" --skip-test-db --auth-root-authentication-method=normal >install.log
/usr/sbin/mariadbd --no-defaults --datadir="$PWD/db" --socket="$TMPDIR/mysql.sock" 2>mariadb.log &
sql() { mariadb --no-defaults --socket="$TMPDIR/mysql.sock" -u root -N -e "$1"; }
await sql 'select 1'
is "$(sql 'create database d; create table d.t (n int); insert into d.t values (1), (2); select sum(n) from d.t')" 3

### node host
node -e 'const server = require("http").createServer((_, answer) => answer.end("hello")).listen(0, "127.0.0.1", async () => {
  const text = await (await fetch("http://127.0.0.1:" + server.address().port)).text();
  console.log(text, require("v8").getHeapStatistics().heap_size_limit);
  process.exit();
})' >size
read -r text heap <size
is "$text" hello
sees 'the heap' "$heap" $((1024 * MiB))

### git rootless
git config --global user.name Me
git config --global user.email me@example.org
git config --global credential.helper cache # a daemon with a socket below HOME
git init -q first
git -C first commit -q --allow-empty -m hello
git clone -q first second
is "$(git -C second log --format=%s)" hello
printf 'url=https://example.org\nusername=me\npassword=made-up\n' | git credential approve
is "$(echo url=https://example.org | git credential fill | grep password)" password=made-up

### prometheus bridge
echo 'scrape_configs: [{job_name: self, scrape_interval: 1s, static_configs: [{targets: ["127.0.0.1:9090"]}]}]' >prometheus.yml
prometheus --config.file=prometheus.yml --storage.tsdb.path=data 2>prometheus.log &
await sh -c 'curl -fsS "127.0.0.1:9090/api/v1/query?query=up" | grep \"1\"'

### memcached host
memcached -l 127.0.0.1 &
await bash -c ': </dev/tcp/127.0.0.1/11211'
exec 3<>/dev/tcp/127.0.0.1/11211
printf 'set key 0 0 5\r\nhello\r\nget key\r\nquit\r\n' >&3
grep -q ^hello <&3

### haproxy host
cat >haproxy.cfg <<'END'
global
  stats socket "$TMPDIR/haproxy.sock"
frontend web
  mode http
  timeout client 1m
  bind 127.0.0.1:8082
  http-request return status 200 content-type text/plain string hello
END
/usr/sbin/haproxy -f haproxy.cfg 2>haproxy.log &
await curl -fsS 127.0.0.1:8082
is "$(curl -fsS 127.0.0.1:8082)" hello

### make bridge
echo 'int main(void) { return 0; }' | tee one.c >two.c
make -j2 CFLAGS=-flto one two >make.log
./one
./two

### zookeeper rootless
printf 'dataDir=data\nclientPort=2181\nadmin.enableServer=false\n' >zoo.cfg
java -cp /usr/share/java/zookeeper.jar org.apache.zookeeper.server.ZooKeeperServerMain zoo.cfg >zookeeper.log 2>&1 &
# A server that is starting may accept the connection and never answer.
await timeout 5 bash -c 'exec 3<>/dev/tcp/127.0.0.1/2181; echo srvr >&3; grep "Mode: standalone" <&3'
sees 'the heap' "$(jcmd $! VM.flags | grep -o 'XX:MaxHeapSize=[0-9]*' | tr -dc 0-9)" $((256 * MiB))
