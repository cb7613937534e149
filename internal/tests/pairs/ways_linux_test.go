//go:build integration

package pairs

// A form is a notation in which ways take their options.
type form int

const (
	runFlags form = iota
	submitFlags
	sbatchFlags
	chronosJSON
	appJSON
	podJSON
	goCommand
	goFunction
)

// A way starts work. Its shell lines run in the work's directory, which has the files "script" and
// "definition", and have the placeholders of work.expand.
type way struct {
	name       string
	form       form
	copies     int      // how many scripts run at once, if more than one
	endless    bool     // the script is started again when it ends
	atMostOnce bool     // it fails when its task is lost
	only       string   // if set, the one cluster that it is tried on
	warm       bool     // of a function
	steps      []string // of a function

	// Start fails if the work does; unless that is endless, it returns when the work has ended. Its
	// variable $refused says whether a refusal is expected.
	start   string
	stop    string
	explain string // says why the work waits or has failed
	logs    string
}

const (
	scriptArguments = ` {flags} -- /bin/sh -c "$(cat script)"`
	callNode        = "curl -sS --fail-with-body --unix-socket {dir}/node.sock http://localhost"
)

var ways = []way{
	{
		name: "run", form: runFlags, atMostOnce: true,
		start:   "exec meros run --name {id}" + scriptArguments,
		stop:    "meros kill {id}",
		explain: "meros explain {id}",
		logs:    "cat said",
	},
	batchJob("submit", "", 1),
	batchJob("array", "--array 1-2", 2),
	batchJob("gang", "--count 2", 2),
	slurmJob(way{name: "sbatch"}, ""),
	slurmJob(way{name: "sbatch-gangs", copies: 2, only: "tenant"}, "--array 1-2 --nodes 2"), // it needs two equal slaves
	{
		name: "chronos", form: chronosJSON, atMostOnce: true,
		start:   "meros apply definition && exec meros jobs run --wait {id}",
		stop:    "meros jobs delete {id}",
		explain: "meros explain {id}; meros jobs history {id}",
		logs:    "meros logs {id}",
	},
	marathonService("app", appJSON),
	marathonService("pod", podJSON),
	controllerTask("controller", goCommand),
	controllerTask("controller-function", goFunction),
	{
		name: "group-array", form: goCommand, copies: 4,
		start:   "exec " + callNode + "/groups/{id} --data-binary @definition",
		stop:    callNode + "/cancel/{id}",
		explain: "{operator} meros batch --launcher jobs show {id}; {operator} meros batch --launcher jobs list {id} --json",
		logs:    "for member in 1 2; do {operator} meros logs --launcher jobs {id}_$member; done",
	},
	functionCall(way{name: "function"}),
	functionCall(way{name: "warm", warm: true}),
	functionCall(way{name: "workflow", steps: []string{"sleep", "child"}}),
	{
		name: "controller-app", form: goCommand, only: "own-apps",
		start: `jq '.kind = "own"' object >own && meros apply own || exit
			until meros get own {id} --json >state || exit; jq -e .status.ended state >/dev/null; do sleep 0.5; done
			jq -e '.status | (.data // "" | @base64d), .failure, .failure == ""' state`,
		stop:    "meros delete --wipe --detach own {id}",
		explain: "meros explain own/{id}",
		logs:    "meros logs own/{id}",
	},
	{
		name: "launcher-app", form: submitFlags, only: "own-apps",
		start:   "exec meros submit --launcher team-jobs --wait --id {id} --name {id}" + scriptArguments,
		stop:    "meros batch --launcher team-jobs cancel {id}",
		explain: "meros batch --launcher team-jobs show {id}",
		logs:    "meros logs --launcher team-jobs {id}",
	},
}

func batchJob(name, flags string, copies int) way {
	return way{
		name: name, form: submitFlags, copies: copies,
		start:   "exec meros submit --wait --id {id} --name {id} " + flags + scriptArguments,
		stop:    "meros batch cancel {id}",
		explain: "meros batch show {id}; meros batch list {id} --json",
		logs:    "meros logs {id}",
	}
}

func slurmJob(w way, flags string) way {
	w.form = sbatchFlags
	w.start = "exec sbatch --wait --job-name {id} " + flags + " {flags} script"
	w.stop = "scancel --name {id}"
	w.explain = "meros batch show {id}"
	w.logs = "cat *.out"
	return w
}

func marathonService(name string, f form) way {
	return way{
		name: name, form: f, endless: true,
		start:   "exec meros apply definition",
		stop:    "meros apps delete --force --detach /team/{id}",
		explain: "meros explain /team/{id}",
		logs:    "meros logs /team/{id}",
	}
}

func controllerTask(name string, f form) way {
	return way{
		name: name, form: f,
		start:   "meros apply object && exec " + callNode + "/await/{id}",
		stop:    "meros delete --wipe --detach once {id}",
		explain: "meros explain once/{id}",
		logs:    "meros logs once/{id}",
	}
}

func functionCall(w way) way {
	w.form = goFunction
	w.start = "exec " + callNode + "/call?refused=$refused --data-binary @definition"
	w.stop = callNode + "/cancel/{id}"
	w.explain = "{operator} meros batch --launcher jobs show {id}"
	if w.warm { // the call that starts its worker may be the one that waits
		const jobs = "{operator} meros batch --launcher jobs"
		w.explain += " || for job in $(" + jobs + " list --json | grep -o 'first-[A-Z0-9]*'); do " + jobs + " show $job; done"
	}
	w.logs = "{operator} meros logs {task}"
	return w
}
