//go:build integration

package pairs

import "github.com/meros-project/meros/framework/task"

// An option is something that work asks for. Its texts have the placeholders of work.expand.
type option struct {
	name  string
	needs []string // options that come with it
	uses  []string // two options that use the same thing are never in one run
	slow  bool     // only in the soak
	once  bool     // a slave has room for one copy of such work
	alone bool     // it disturbs other work on the cluster
	only  string   // if set, the one cluster that has it

	// hostLacks is set if only some hosts support it. It returns what is expected instead on this one,
	// or nil. Such an option is combined with no other, which would go untested there.
	hostLacks func() *refusal

	// How each form asks for it. A form without a text has no such option, unless anyWay is set.
	// JSON is an object without its braces, which is merged into the definition.
	anyWay  bool
	flags   string // of meros run and meros submit
	submit  string // of meros submit alone
	sbatch  string
	chronos string
	app     string
	pod     string              // its "container" is the one entry of "containers"
	task    string              // JSON of an offer.Task; its "Resources" are a text that adds to the default
	launch  string              // JSON of a launcher.Task
	step    string              // of userprogram.Script
	warm    func(*task.Options) // of a warm call alone

	// Its effect.
	prelude string            // begins the script
	inside  string            // a shell condition in the task
	listed  string            // a pattern for the task's entry in meros tasks --json, without blanks
	outside func(*work) error // while the script sleeps
	end     func(*work) error // ends the script, which otherwise succeeds
	after   string            // a shell condition in the work's directory, after the success
}

const (
	dockerImage = `"container": {"type": "MESOS", "docker": {"image": "layout:{image}"}}`
	hasOwnIP    = `grep -q 172.30.0. /proc/net/fib_trie && ! grep -q 10.77.0. /proc/net/fib_trie`
	discovery   = `"Name": "{id}.team", "MinUptime": -1, "Ports": [{"Number": {port}, "VirtualPort": {vport}}]`
	checkAtOnce = `"delaySeconds": 0`
)

// dockerParameter is an option that apps and Chronos jobs have only as a parameter of an image.
func dockerParameter(key, value string, o option) option {
	parameters := `"parameters": [{"key": "` + key + `", "value": "` + value + `"}]`
	o.needs = []string{"image"}
	o.chronos = `"container": {"type": "DOCKER", ` + parameters + `}`
	o.app = `"container": {"docker": {` + parameters + `}}`
	return o
}

func commandCheck(file string) string {
	return `{"Kind": 1, "Delay": -1, "Command": {"Shell": true, "Value": "touch $MESOS_SANDBOX/` + file + `"}}`
}

var options = []option{
	{
		name:    "env",
		flags:   "--env COLOUR=green",
		sbatch:  "--export ALL,COLOUR=green",
		chronos: `"environmentVariables": [{"name": "COLOUR", "value": "green"}]`,
		app:     `"env": {"COLOUR": "green"}`,
		pod:     `"environment": {"COLOUR": "green"}`,
		task:    `"Command": {"Environment": [{"Name": "COLOUR", "Value": "green"}]}`,
		inside:  `[ "$COLOUR" = green ]`,
	},
	{
		name:    "user",
		flags:   "--user daemon",
		sbatch:  "--uid daemon",
		chronos: `"runAsUser": "daemon"`,
		app:     `"user": "daemon"`,
		pod:     `"user": "daemon"`,
		task:    `"Command": {"User": "daemon"}`,
		inside:  `[ "$(id -u)" = 1 ]`,
	},
	{
		name:   "label",
		flags:  "--label colour=green",
		app:    `"labels": {"colour": "green"}`,
		pod:    `"container": {"labels": {"colour": "green"}}`,
		task:   `"Labels": [{"Key": "colour", "Value": "green"}]`,
		listed: `"key":"colour","value":"green"`,
	},
	{
		name:    "role",
		flags:   "--role team",
		sbatch:  "--account team",
		chronos: `"role": "team"`,
		app:     `"role": "team"`,
		pod:     `"role": "team"`,
		launch:  `"Role": "team"`,
		listed:  `"role":"team"`,
	},
	{
		name: "constraint", uses: []string{"slave"},
		flags:   "--on rack=a",
		sbatch:  "--constraint rack=a",
		chronos: `"constraints": [["rack", "EQUALS", "a"]]`,
		app:     `"constraints": [["rack", "IS", "a"]]`,
		pod:     `"scheduling": {"placement": {"constraints": [{"fieldName": "rack", "operator": "IS", "value": "a"}]}}`,
		launch:  `"Constraints": [{"Field": "rack", "Op": 7, "Value": "a"}]`,
		outside: isInRack("a"),
	},
	{
		// Other work could hold the wanted slave in a plain offer.
		name: "preference", uses: []string{"slave"}, alone: true, only: "plug-ins",
		flags:   "--prefer rack=a",
		app:     `"preferences": [["rack", "IS", "a"]]`,
		pod:     `"scheduling": {"placement": {"preferences": [{"fieldName": "rack", "operator": "IS", "value": "a"}]}}`,
		launch:  `"Preferences": [{"Field": "rack", "Op": 7, "Value": "a"}]`,
		outside: isInRack("a"),
	},
	{name: "cheapest", uses: []string{"slave"}, alone: true, only: "plug-ins", anyWay: true, outside: isInRack("b")},
	{
		name: "runner", only: "plug-ins",
		flags:  "--runner second",
		app:    `"runner": "second"`,
		task:   `"Runner": "second"`,
		inside: `[ "$RUNNER" = second ]`,
	},

	// Resources and limits.
	{
		name: "memory", uses: []string{"memory"},
		flags:   "--mem 200",
		sbatch:  "--mem 200",
		chronos: `"mem": 200`,
		app:     `"mem": 200`,
		pod:     `"container": {"resources": {"mem": 200}}`,
		task:    `"Resources": "mem:72"`,
		listed:  `"mem":200\b`,
		outside: hasMemoryLimit(200),
	},
	{
		name: "limits", uses: []string{"memory", "limits"},
		app:     `"resourceLimits": {"mem": 400}`,
		task:    `"Limits": [{"Name": "mem", "Amount": 400}]`,
		outside: hasMemoryLimit(400),
	},
	{
		name: "cpu-limit", uses: []string{"limits"},
		flags:   "--cpu-limit 2",
		sbatch:  "--cpu-limit 2",
		chronos: `"cpuLimit": 2`,
		app:     `"resourceLimits": {"cpus": 2}`,
		pod:     `"container": {"resourceLimits": {"cpus": 2}}`,
		outside: hasCPULimit(2),
	},
	{
		name: "borrow", uses: []string{"slave"}, only: "lending",
		flags:  "--borrow --on rack=full",
		launch: `"Borrow": true, "Constraints": [{"Field": "rack", "Op": 7, "Value": "full"}]`,
		inside: `grep -qx 1000 /proc/self/oom_score_adj`,
	},
	{
		name: "gpu-share", uses: []string{"gpu"}, only: "lending",
		flags:   "--gpu-share",
		chronos: `"gpuShare": true`,
		app:     `"gpuShare": true`,
		pod:     `"container": {"resources": {"gpuShare": true}}`,
		task:    `"Resources": "gpu_shares:1"`,
		inside:  `[ -n "$MEROS_GPUS" ] && [ "$DRIVER" = 550 ]`,
	},
	{
		name: "disk", uses: []string{"disk"},
		flags:   "--disk 100",
		sbatch:  "--tmp 100",
		chronos: `"disk": 100`,
		app:     `"disk": 100`,
		pod:     `"container": {"resources": {"disk": 100}}`,
		task:    `"Resources": "disk:100"`,
		listed:  `"disk":1[01]0\b`, // a persistent volume adds 10
	},
	{
		name: "disk-io", hostLacks: withoutIOController,
		flags:   "--disk-bandwidth 50",
		chronos: `"diskIO": {"bandwidth": 50}`,
		app:     `"diskIO": {"bandwidth": 50}`,
		pod:     `"diskIO": {"bandwidth": 50}`,
		task:    `"DiskIO": {"bandwidth": 50}`,
		outside: hasDiskBandwidth(50),
	},
	{
		name: "gpu", uses: []string{"gpu"},
		flags:   "--gpus 1",
		sbatch:  "--gpus 1",
		chronos: `"gpus": 1`,
		app:     `"gpus": 1`,
		pod:     `"container": {"resources": {"gpus": 1}}`,
		task:    `"Resources": "gpus:1"`,
		inside:  `[ -n "$MEROS_GPUS" ] && [ "$DRIVER" = 550 ]`,
	},
	{
		name:   "rlimit",
		task:   `"Rlimits": [{"Name": "core", "Soft": 0, "Hard": 0}]`,
		inside: `[ "$(ulimit -Hc)" = 0 ]`,
	},
	{
		name:   "shm",
		task:   `"ShmSize": 7340032`,
		inside: `grep -q '/dev/shm .*size=7168k' /proc/mounts`,
	},

	// Images.
	{
		name: "image", uses: []string{"root"},
		flags:   "--image layout:{image}",
		chronos: `"container": {"type": "MESOS", "image": "layout:{image}"}`,
		app:     dockerImage,
		pod:     `"container": {"image": {"kind": "DOCKER", "id": "layout:{image}"}}`,
		task:    `"Image": {"Reference": "layout:{image}"}`,
		inside:  `[ -f /etc/test-image ]`,
	},
	dockerParameter("add-host", "db:10.77.0.99", option{
		name:   "resolver",
		task:   `"Resolver": {"Hosts": [{"Name": "db", "Address": "10.77.0.99"}]}`,
		inside: `grep -q 10.77.0.99 /etc/hosts`,
	}),
	dockerParameter("workdir", "/etc", option{
		name: "workdir", uses: []string{"directory"},
		task:   `"WorkingDir": "/etc"`,
		inside: `[ "$(pwd)" = /etc ]`,
	}),
	{
		name:   "hostname",
		flags:  "--hostname box",
		task:   `"Hostname": "box"`,
		inside: `grep -qx box /proc/sys/kernel/hostname`,
	},

	// Files.
	{
		name: "chdir", uses: []string{"directory"},
		flags:  "--chdir /etc",
		sbatch: "--chdir /etc --output {work}/slurm.out",
		launch: `"Process": {"Directory": "/etc"}`,
		inside: `[ "$(pwd)" = /etc ]`,
	},
	{
		name: "stdout", uses: []string{"root", "output"},
		submit: "--stdout {work}/own.out",
		sbatch: "--output {work}/own.out",
		launch: `"Process": {"Stdout": "{work}/own.out"}`,
		// The copies of a script share the file, and each empties it as it starts.
		inside: `retry grep -q 'output of {id}' {work}/own.out`,
	},
	{
		name: "logs", uses: []string{"output"},
		anyWay:  true,
		outside: showsOutput,
	},
	{name: "exec", anyWay: true, outside: runsBeside},
	{name: "top", anyWay: true, outside: showsUse},
	{
		name:   "stdin",
		task:   `"Streams": {"Stdin": true}`,
		inside: `! [ /proc/$main/fd/0 -ef /dev/null ]`,
	},
	{
		name:    "uri",
		flags:   "--uri file://{dir}/shared/fetched",
		chronos: `"fetch": [{"uri": "file://{dir}/shared/fetched"}]`,
		app:     `"fetch": [{"uri": "file://{dir}/shared/fetched"}]`,
		pod:     `"container": {"artifacts": [{"uri": "file://{dir}/shared/fetched"}]}`,
		task:    `"Command": {"URIs": [{"Value": "file://{dir}/shared/fetched"}]}`,
		inside:  `grep -q fetched $box/fetched`,
	},
	{
		name:   "in",
		flags:  "--in {dir}/shared/input",
		task:   `"Files": {"Inputs": [{"path": "input", "ref": "{input}"}]}`,
		inside: `grep -q input $box/input`,
	},
	{
		name: "out", uses: []string{"end"},
		submit:  "--out result",
		task:    `"Files": {"Outputs": ["result"]}`,
		prelude: `[ "${MEROS_RANK:-0}" != 0 ] || echo computed >$box/result`,
		after:   hasOutputs,
	},
	{
		name: "out-on-failure", uses: []string{"end"}, only: "own-apps",
		submit:  "--out result --out missing --out-on-failure",
		task:    `"Files": {"Outputs": ["missing", "result"], "OutputsOnFailure": true}`,
		prelude: `[ "${MEROS_RANK:-0}" != 0 ] || echo computed >$box/result; trap 'exit 3' EXIT`,
		end:     failsWithOutputs,
	},
	{
		name: "store-logs", uses: []string{"end", "output"},
		submit: "--store-logs",
		task:   `"Files": {"Logs": true}`,
		after:  `grep -rqx 'output of {id}' {dir}/files`,
	},

	// Secrets and volumes.
	{
		name:    "secret-env",
		flags:   "--secret team/word,env=WORD",
		chronos: `"secrets": [{"name": "team/word", "variable": "WORD"}]`,
		app:     `"secrets": {"word": {"source": "store:team/word"}}, "env": {"WORD": {"secret": "word"}}`,
		pod:     `"secrets": {"word": {"source": "store:team/word"}}, "environment": {"WORD": {"secret": "word"}}`,
		task:    `"Secrets": [{"Name": "team/word", "Variable": "WORD"}]`,
		inside:  `[ "$WORD" = sesame ]`,
	},
	{
		name:    "secret-file",
		flags:   "--secret team/word,file=word",
		chronos: `"secrets": [{"name": "team/word", "path": "word"}]`,
		app:     `"secrets": {"word": {"source": "store:team/word"}}, "container": {"type": "MESOS", "volumes": [{"containerPath": "word", "secret": "word"}]}`,
		pod: `"secrets": {"word": {"source": "store:team/word"}}, "volumes": [{"name": "word", "secret": "word"}],
			"container": {"volumeMounts": [{"name": "word", "mountPath": "word"}]}`,
		task:   `"Secrets": [{"Name": "team/word", "Path": "word"}]`,
		inside: `grep -q sesame $box/word`,
	},
	{
		name:   "inline-secret",
		flags:  "--volume secret:{dir}/shared/input=inline",
		task:   `"Volumes": [{"ContainerPath": "inline", "Secret": "aW5wdXQ="}]`,
		inside: `grep -q input $box/inline`,
	},
	{
		name:    "host-volume",
		flags:   "--volume host:{dir}/shared=host,ro",
		chronos: `"container": {"image": "layout:{image}", "volumes": [{"containerPath": "host", "hostPath": "{dir}/shared", "mode": "RO"}]}`,
		app:     `"container": {"type": "MESOS", "volumes": [{"containerPath": "host", "hostPath": "{dir}/shared", "mode": "RO"}]}`,
		pod: `"volumes": [{"name": "host", "host": "{dir}/shared"}],
			"container": {"volumeMounts": [{"name": "host", "mountPath": "host", "readOnly": true}]}`,
		task:   `"Volumes": [{"ContainerPath": "host", "HostPath": "{dir}/shared", "ReadOnly": true}]`,
		inside: `grep -q input $box/host/input && ! touch $box/host/new`,
	},
	{
		name: "persistent-volume", needs: []string{"role"},
		app: `"container": {"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 10}}]}`,
		pod: `"volumes": [{"name": "data", "persistent": {"size": 10}}],
			"container": {"volumeMounts": [{"name": "data", "mountPath": "data"}]}`,
		launch: `"Volumes": [{"Path": "data", "Size": 10}]`,
		inside: `touch $box/data/kept`,
	},

	// Networks and services.
	{
		name: "no-network", uses: []string{"network", "tcp", "udp"},
		flags:   "--network none",
		chronos: `"container": {"image": "layout:{image}", "network": "NONE"}`,
		task:    `"Network": 1`,
		inside:  `[ "$(grep -c : /proc/net/dev)" -ge 1 ] && ! grep -q eth0 /proc/net/dev`,
	},
	{
		name: "bridge", uses: []string{"network"},
		flags:   "--network bridge",
		chronos: `"container": {"image": "layout:{image}", "network": "BRIDGE"}`,
		app:     `"networks": [{"mode": "container/bridge"}], "container": {"type": "MESOS", "portMappings": [{"containerPort": 80, "hostPort": 0}]}`,
		pod:     `"networks": [{"mode": "container/bridge"}], "container": {"endpoints": [{"name": "web", "containerPort": 80, "hostPort": 0}]}`,
		task:    `"Network": 2`,
		inside:  hasOwnIP,
	},
	{
		name: "publish", needs: []string{"bridge"}, uses: []string{"mapping"},
		flags:   "--publish 80",
		app:     " ", // they have the bridge only together with a mapping
		pod:     " ",
		task:    `"Ports": [{"Container": 80}]`,
		launch:  `"Ports": 1`,
		prelude: `listen 80`,
		outside: isOpenToAll,
	},
	{
		name: "fixed-port", needs: []string{"bridge"}, uses: []string{"mapping"}, once: true,
		flags:   "--publish {port}:80",
		task:    `"Resources": "ports:[{port}-{port}]", "Ports": [{"Host": {port}, "Container": 80}]`,
		prelude: `listen 80`,
		outside: isOpenToAll,
	},
	{
		name: "ports", uses: []string{"network"},
		launch: `"Ports": 1`,
		inside: `[ -n "$PORT0" ]`,
		listed: firstPort.String(),
	},
	{
		name: "service", uses: []string{"network"}, once: true,
		app:     `"portDefinitions": [{"port": {vport}}]`,
		pod:     `"container": {"endpoints": [{"name": "web", "hostPort": 0, "servicePort": {vport}}]}`,
		task:    `"Resources": "ports:[{port}-{port}]", "Discovery": {` + discovery + `}`,
		prelude: `listen ${ENDPOINT_WEB:-${PORT0:-{port}}}`,
		outside: isPublished,
	},
	{
		name: "private", needs: []string{"service"},
		app:     `"access": "cluster"`,
		pod:     `"access": "cluster"`,
		task:    `"Discovery": {"Access": "cluster"}`,
		outside: isClosedToOthers,
	},
	{
		name: "tcp-client", uses: []string{"tcp"},
		anyWay: true,
		inside: `retry bash -c '</dev/tcp/echo.meros/7'`,
	},
	{
		name: "udp-client", uses: []string{"udp"},
		anyWay: true,
		// So many answers in a row include one from each instance.
		inside: `retry bash -c 'for i in {1..20}; do exec 3<>/dev/udp/echo.meros/7 && echo >&3 && read -t 1 <&3 || exit; done'`,
	},

	// Checks.
	{
		name:   "health",
		flags:  `--health-cmd 'touch $MESOS_SANDBOX/health' --health-delay 1ms`,
		app:    `"healthChecks": [{"protocol": "COMMAND", "command": {"value": "touch $MESOS_SANDBOX/health"}, ` + checkAtOnce + `}]`,
		pod:    `"container": {"healthCheck": {"exec": {"command": {"shell": "touch $MESOS_SANDBOX/health"}}, ` + checkAtOnce + `}}`,
		task:   `"Health": ` + commandCheck("health"),
		inside: `retry [ -f $box/health ]`,
		listed: `"healthy":true`,
	},
	{
		name:   "check",
		flags:  `--check-cmd 'touch $MESOS_SANDBOX/check' --check-delay 1ms`,
		app:    `"check": {"exec": {"command": {"shell": "touch $MESOS_SANDBOX/check"}}, ` + checkAtOnce + `}`,
		task:   `"Check": ` + commandCheck("check"),
		inside: `retry [ -f $box/check ]`,
	},

	// Ends.
	{
		name: "grace", uses: []string{"end"},
		flags:   "--grace 2m",
		app:     `"taskKillGracePeriodSeconds": 120`,
		pod:     `"container": {"lifecycle": {"killGracePeriodSeconds": 120}}`,
		task:    `"Kill": {"Grace": 120000000000}`,
		prelude: `trap 'trap "" TERM; hold stopping' TERM`,
		end:     outlivesDefaultGrace,
	},
	{
		name: "stop-signal", needs: []string{"grace"},
		app:     `"stopSignal": "SIGUSR2"`,
		pod:     `"container": {"stopSignal": "SIGUSR2"}`,
		task:    `"StopSignal": 12`,
		prelude: `trap "" TERM; trap 'hold stopping' USR2`, // only this signal leads to the stage that grace awaits
	},
	{
		name: "time-limit", uses: []string{"end"}, slow: true,
		flags:   "--max-time 40s",
		sbatch:  "--time 1",
		chronos: `"maxCompletionTime": 40`,
		task:    `"MaxCompletion": 40000000000`,
		end:     failsByItself,
	},
	{
		name: "warning", uses: []string{"end"}, slow: true,
		submit:  "--max-time 1h --warn USR1@59m30s,all",
		sbatch:  "--time 60 --signal B:USR1@3570",
		task:    `"MaxCompletion": 3600000000000, "Warning": {"Signal": {"number": 10, "all": true}, "Before": 3570000000000}`,
		prelude: `trap 'trap "" USR1; hold warned' USR1`,
		end:     func(w *work) error { return w.awaitStage("warned") },
	},
	{
		name: "deadline", uses: []string{"end"}, slow: true,
		launch: `"Deadline": 50000000000`,
		end:    failsByItself,
	},
	{
		name: "lease", uses: []string{"end"}, slow: true, alone: true,
		flags:   "--lease 8s",
		chronos: `"lease": "PT8S"`,
		app:     `"leaseSeconds": 8`,
		pod:     `"leaseSeconds": 8`,
		task:    `"Lease": 8000000000`,
		end:     endsWithoutMasters,
	},
	{
		name: "node-stop", uses: []string{"end"}, slow: true, alone: true, only: "container",
		anyWay: true,
		end:    endsWithNode,
	},

	// What only a function asks for.
	{name: "sleep", step: "sleep"},
	{name: "child", step: "child"},
	{name: "signal", step: "signal"},
	{name: "checkpoint", step: "checkpoint"},
	{name: "file", step: "file"},
	{name: "header", step: "header", launch: `"Headers": {"colour": "green"}`},
	{
		name: "concurrency", uses: []string{"memory", "disk", "gpu", "network"}, // it allows only cpus and mem
		warm:   func(o *task.Options) { o.Concurrency = 8 },
		listed: `"cpus":0.125\b.*"mem":16\b`,
	},
}
