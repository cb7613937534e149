//go:build integration

package pairs

import (
	"slices"
	"strings"
)

// A cluster has masters m1, m2 and so on, slaves s1, s2 and so on, "marathon", "chronos", and the
// user's "node". Its texts have the placeholders of lab.expand.
type cluster struct {
	name    string
	about   string // for the manual
	masters int
	slaves  []string // the flags of each
	old     []string // nodes that run an older release
	secure  bool     // with TLS and a policy; the work is a tenant's
	noRoot  bool     // the slaves run as an ordinary user
	pooled  bool     // a pool starts the slaves, and each run finds it empty
	slow    bool     // see slow_linux_test.go
	filled  bool     // its setUp submits jobs until one is refused
	singly  bool     // a run has one option, because another might lead it to the right slave
	// In a container, slaves can only dial out, and their tasks end with them.
	inContainer bool
	masterFlags string
	setUp       string // a shell line of the operator
	userSetUp   string // and then one of the user

	plugged bool // masters and slaves have the parts of package plugins
	// If set, it is tried only with these ways and options, separated by blanks.
	ways, options string
}

// sampled reports whether only a sample runs on the cluster outside the soak.
func (c *cluster) sampled() bool { return c.slow || c.filled }

// includes reports whether a list, separated by blanks, is empty or has the name.
func includes(list, name string) bool {
	return list == "" || slices.Contains(strings.Fields(list), name)
}

// matches reports whether the field only of a way or an option admits the cluster.
func (c *cluster) matches(only string) bool { return only == "" || only == c.name }

const (
	plainSlave   = "--fetch-files {dir}/shared --disk-headroom 0 "
	mountsSlave  = plainSlave + "--image-folder {image} --host-volumes {dir}/shared "
	capableSlave = mountsSlave + "--bridge 172.30.0.0/24 "
	gpusInRackA  = "--cdi-dir {dir}/cdi --resources cpus:32;mem:8192;disk:8192;gpus:16 --attributes rack:a "
	fullSlave    = capableSlave + gpusInRackA
	weakSlave    = plainSlave + "--isolation process,cgroup --discovery off --attributes rack:b "
)

var clusters = []cluster{
	{name: "one-node", about: "one master and one slave", masters: 1, slaves: []string{fullSlave}},
	{name: "tenant", about: "three masters with TLS, used by a tenant", masters: 3, slaves: []string{fullSlave, fullSlave}, secure: true},
	{
		name: "container", about: "a slave with TLS that can only dial out and whose tasks end with it, used by a tenant", masters: 1,
		slaves: []string{fullSlave + "--tasks-end-with-node"}, secure: true, inContainer: true,
	},
	{
		name: "pool", about: "a pool without machines", masters: 1, pooled: true,
		slaves: []string{capableSlave, capableSlave, capableSlave},
		// A pool learns from its first machine what runs on every slave.
		setUp: `meros pool set pool.yaml && meros run --cpus 0.1 -- bash -c 'until </dev/tcp/echo.meros/7; do sleep 0.5; done; sleep 2'`,
	},
	{
		name: "mixed", about: "slaves of which only one has namespaces, images, GPUs and service names", masters: 1, singly: true,
		// Placement prefers either the largest slave or the smallest.
		slaves: []string{fullSlave, weakSlave + "--resources cpus:64;mem:16384;disk:16384", weakSlave + "--resources cpus:8;mem:2048;disk:2048"},
	},
	{
		name: "no-root", about: "a slave without root or a delegated cgroup", masters: 1, noRoot: true,
		slaves: []string{mountsSlave + gpusInRackA + "--discovery auto --cgroup-root="},
	},
	{name: "old-slave", about: "a slave of an older release", masters: 1, slaves: []string{fullSlave}, old: []string{"s1"}},
	{
		name: "mid-upgrade", about: "two upgraded masters, and all other nodes of an older release", masters: 3,
		slaves: []string{fullSlave}, old: []string{"m3", "s1", "marathon", "chronos"},
	},
	{
		name: "busy", about: "a slave that another role's batch jobs keep full", masters: 1, slaves: []string{fullSlave},
		setUp: "meros submit --role others --array 1-100000 --cpus 10.5 -- sleep 2",
	},
	{
		name: "lending", about: "a slave that shares GPUs and idle cpus, and one that is full and lends", masters: 1,
		slaves: []string{
			capableSlave + "--cdi-dir {dir}/cdi --resources cpus:32;mem:8192;disk:8192;gpus:12;gpu_shares:16 --shares-per-gpu 4 --attributes rack:a --cpu-burst",
			mountsSlave + "--bridge 172.30.0.0/24 --resources cpus:32;mem:8192;disk:8192 --attributes rack:full --lend --lend-history 10s",
		},
		setUp: `meros submit --role others --on rack=full --cpus 31.5 --mem 8000 --max-time 1h -- sleep 3600 &&
			timeout 120 sh -c 'until meros top slaves | grep " 0/16 "; do sleep 0.5; done'`,
	},
	{
		name: "full", about: "a slave that another role's job fills for an hour", masters: 1, slaves: []string{fullSlave},
		// The daemon takes the rest.
		setUp: `meros submit --role others --cpus 31.5 --max-time 1h -- sleep 3600 &&
			timeout 120 sh -c 'until meros slaves | grep " 32/32 "; do sleep 0.5; done'`,
	},
	{
		name: "plug-ins", about: "the [examples'](../plugins.md) elector, placement by cost and runner of plain processes, used by a tenant", masters: 1,
		secure: true, plugged: true,
		// By default, placement would prefer the larger slave.
		slaves: []string{
			plainSlave + "--resources cpus:64;mem:16384;disk:16384 --attributes price:9;rack:a",
			plainSlave + "--resources cpus:32;mem:8192;disk:8192 --attributes price:1;rack:b",
		},
		setUp: `meros acl show --json | jq '(.admission[] | select(.principals == ["team"])).runners = ["second"]' | meros acl set -`,
		ways:  "run submit gang chronos app pod controller function",
		options: "env user role constraint cheapest preference runner logs uri in out store-logs secret-env persistent-volume " +
			"image no-network host-volume health",
	},
	{
		name: "own-apps", about: "a tenant whose controller and launcher run [as its apps](../frameworks-as-tasks.md)", masters: 1,
		slaves: []string{fullSlave}, secure: true,
		setUp: "meros tenant add team --user daemon --frameworks && meros tenant allow own --principal team",
		// A tenant's task has a /tmp of its own, so the program is in a volume. Marathon caches the old policy.
		userSetUp: `cp "$(command -v meros)" shared/meros
			for name in own team-jobs; do
				jq -n --arg name $name --arg shared $PWD/shared '{id: "/team/\($name)", cmd: "exec shared/meros app \($name)",
					principal: "team", instances: 2, cpus: 1, mem: 512,
					container: {type: "MESOS", volumes: [{hostPath: $shared, containerPath: "shared", mode: "RO"}]}}' >$name.json
				timeout 120 sh -c "until meros apply --detach $name.json; do sleep 0.5; done" || exit
			done
			timeout 120 sh -c 'until meros get own && meros batch --launcher team-jobs; do sleep 0.5; done' && exit
			meros logs --stderr /team/own; meros logs --stderr /team/team-jobs; false`,
		ways:    "submit array gang controller group-array controller-app launcher-app",
		options: "env user role constraint memory ports logs uri in out out-on-failure store-logs secret-env persistent-volume image bridge health",
	},
	{
		name: "slow", masters: 3, slaves: []string{fullSlave}, secure: true, slow: true,
		about: "masters 150 ms apart with TLS, a slave at 600 ms and 5 Mbit/s, look-ups of 5 s, flushes of 50 ms, and a distant bucket and registry, used by a tenant",
	},
	{
		name: "full-stores", about: "a master whose stores the batch queue has filled", masters: 1, filled: true, slaves: []string{fullSlave},
		masterFlags: "--stores-limit 4", setUp: fillQueue("100000 8000 500 1", "stores-limit"),
		ways: "run " + storingWays, options: "env",
	},
	{
		name: "at-budget", about: "a master that the batch queue has taken to its memory budget", masters: 1, filled: true, slaves: []string{fullSlave},
		masterFlags: "--memory-budget 48", setUp: fillQueue("100000", "memory budget"),
		ways: "run chronos app controller workflow", options: "env",
	},
}

const storingWays = "submit chronos app controller workflow"

// filledSample is what runs on the filled clusters outside the soak.
const filledSample = "full-stores/run,submit,app/"

// fillQueue submits held jobs with commands of each size until one is refused, and expects these words
// from meros status. It repeats that, since a collection of garbage may make room again.
func fillQueue(sizes, problem string) string {
	return `n=0; for try in $(seq 20); do
		for size in ` + sizes + `; do
			text=$(head -c $size /dev/zero | tr '\0' x)
			while n=$((n+1)); meros submit --hold -- echo $n $text >/dev/null 2>refusal; do :; done
		done
		meros status >problems
		grep -q '` + problem + `' problems && break
		sleep 0.5
	done
	cat refusal problems; grep -qE 'store is full|memory budget' refusal && grep -q '` + problem + `' problems`
}

// poolYAML has types as the manual writes them. The small one is as large as default work.
// Work cannot fill the large one, because a pool does not reserve the daemon's room.
const poolYAML = `
name: burst
provider: hosts
max: 3
idle_time: 1s
types:
  - {name: small, price: 1, resources: "cpus:1;mem:2048", attributes: "rack:b"}
  - {name: large, price: 5, resources: "cpus:4.5;mem:4096;gpus:2", attributes: "rack:a"}
`
