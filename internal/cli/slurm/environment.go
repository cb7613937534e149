package slurm

import (
	"crypto/rand"
	"encoding/json"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/api/connection"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const (
	// agentName is the agent's argv[0], and the supervisor also puts it into roleVariable.
	agentName    = jobvars.SlurmAgent
	roleVariable = "MEROS_ROLE"

	rankVariable    = "MEROS_RANK"
	specVariable    = "MEROS_SLURM_SPEC"
	jobFileVariable = "MEROS_SLURM_JOB" // the path of a jobFile
	// temporaryVariable has the node's default for TMPDIR.
	temporaryVariable = "MEROS_SLURM_TMPDIR"

	clusterName = "meros"
	// noIndex is what Slurm writes for %a outside an array.
	noIndex = "4294967294"
)

// A spec is what sbatch tells the agent of node 0. It is stored with the job, and the agent may be of
// another release, so fields may be added but not changed.
type spec struct {
	Tasks, CPUs          []int  // by node
	Input, Output, Error string `json:",omitempty"`
	Append               bool   `json:",omitempty"`
	Umask                int
	// ReplacesOutput makes a later attempt begin new files. A job that was stored without it appends.
	ReplacesOutput bool `json:",omitempty"`
	// GPUs is by node. It is nil in a job of an earlier release, whose steps do not wait for GPUs.
	GPUs    []int  `json:",omitempty"`
	GPUType string `json:",omitempty"`
	// Threads is by node; see threadsFor. It is nil in a job of an earlier release.
	Threads    []int      `json:",omitempty"`
	SoftLimits softLimits `json:",omitzero"`
	// Ports has the submitter's values of portVariables, which the launcher replaces.
	Ports variables `json:",omitempty"`
	// Masters, CA and Domain lead to the cluster. Without a CA it speaks plain text.
	Masters    []string
	CA, Domain string `json:",omitempty"`
}

// portVariables name the port that each agent of a job of several nodes has.
var portVariables = []string{"PORT", "PORT0", "PORTS"}

// variables is an environment.
type variables map[string]string

func variablesOf(environ []string) variables {
	v := variables{}
	for _, entry := range environ {
		if name, value, found := strings.Cut(entry, "="); found {
			v[name] = value
		}
	}
	return v
}

// set gives a value to each of the names, unless it is empty or the number 0.
func (v variables) set(names string, value any) {
	text, _ := value.(string)
	if n, is := value.(int); is && n != 0 {
		text = strconv.Itoa(n)
	}
	for name := range strings.FieldsSeq(names) {
		if text != "" {
			v[name] = text
		}
	}
}

func (v variables) environ() (all []string) {
	for _, name := range slices.Sorted(maps.Keys(v)) {
		all = append(all, name+"="+v[name])
	}
	return all
}

// carry copies the variables that /bin/sh would drop, and returns the shell commands that restore them.
func (v variables) carry() (restore string) {
	names := slices.Collect(maps.Keys(v))
	for _, name := range names {
		if carrier := shellword.Carrier(name); carrier != "" {
			v[carrier] = v[name]
		}
	}
	return shellword.Restore(names)
}

// exported returns what the value of --export selects from an environment, and adds to it.
func (v variables) exported(export string) variables {
	chosen := variables{}
	chosen.set("HOME", v["HOME"])
	items := exportItems(export)
	if exportsAll(items) {
		maps.Copy(chosen, v)
	}
	for _, item := range items {
		if name, value, found := strings.Cut(item, "="); found {
			chosen[name] = value
		} else if value, found := v[name]; found {
			chosen[name] = value
		}
	}
	return chosen
}

// connectionVariables say where the cluster, the user's context and the certificates are.
var connectionVariables = sync.OnceValue(func() (all []string) {
	for _, setting := range append([]string{"config", "context"}, connection.Flags...) {
		all = append(all, connection.VariableOf(setting))
	}
	return all
})

// inherited returns the variables that a new job takes from this process. None is a credential of the cluster.
func (c *call) inherited() variables {
	own, export := variablesOf(jobclient.WithoutDefaultThreads(os.Environ())), c.options.last("export")
	if own[jobFileVariable]+own["SLURM_PROCID"] != "" { // those of this job would be wrong in the next
		maps.DeleteFunc(own, func(name, _ string) bool { return strings.HasPrefix(name, "SLURM") })
	}
	if path := own[jobFileVariable]; path != "" {
		own["PATH"] = strings.TrimPrefix(own["PATH"], binDirectory(path)+":")
	}
	own.removeMPIGuard()
	exported := own.exported(export)
	kept, withheld := jobclient.Environment(exported.environ())
	if len(withheld) > 0 {
		c.warn("the job does not get %s, because of a token of Meros or bytes that are not UTF-8", strings.Join(withheld, ", "))
	}
	v := clusterVariables(own)
	for _, k := range kept {
		v[k.Name] = k.Value
	}
	var dropped []string
	for _, item := range exportItems(export) {
		if name, _, _ := strings.Cut(item, "="); v[name] != exported[name] && exported[name] != "" && !slices.Contains(withheld, name) {
			dropped = append(dropped, name)
		}
	}
	if len(dropped) > 0 {
		c.warn("--export: the job does not get %s, which describe the slave or the session; set them in the script", strings.Join(dropped, ", "))
	}
	return v
}

// clusterVariables returns the variables that lead a job's commands to the submitter's cluster.
func clusterVariables(own variables) variables {
	v := variables{}
	for _, name := range connectionVariables() {
		if _, rest, _ := strings.Cut(own[name], "://"); !strings.Contains(rest, "@") { // or it has a password
			v.set(name, own[name])
		}
	}
	// The user may choose another current context before the job runs.
	if file, err := connection.LoadContexts(); err == nil && own["MEROS_MASTER"]+own["MEROS_CONTEXT"] == "" {
		v.set("MEROS_CONTEXT", file.Current)
	}
	return v
}

func (v variables) describeSubmitter() {
	here, _ := absolutePath("") // the caller has needed it too
	host, _ := os.Hostname()
	v.set("SLURM_SUBMIT_DIR", here)
	v.set("SLURM_SUBMIT_HOST", host)
	v.set("SLURM_CLUSTER_NAME", clusterName)
}

// environment returns the variables of a job's first node. The agent adds those that depend on where
// and when it runs.
func (c *call) environment(b *batchJob, l *layout, labels map[string]string, slaves []client.Slave) (all []offer.Variable, err error) {
	o, s, v := b.options, &b.shape, c.inherited()
	v.describeSubmitter()
	v.set("SLURM_JOB_NAME", b.name)
	v.set("SLURM_JOB_PARTITION", labels[labelPartition])
	v.set("SLURM_JOB_ACCOUNT", labels[labelAccount])
	v.set("SLURM_JOB_NUM_NODES SLURM_NNODES", len(l.cpus))
	v.set("SLURM_JOB_CPUS_PER_NODE", repeats(l.cpus))
	v.set("SLURM_TASKS_PER_NODE", repeats(l.tasks))
	v.set("SLURM_TASKS_PER_NODE", repeats(l.slots))
	v.set("SLURM_NTASKS_PER_NODE", s.perNode)
	v.set("SLURM_CPUS_PER_TASK", s.cpusPerTask)
	if s.gpus > 0 {
		v.set("SLURM_GPUS", o.last("gpus"))
	}
	v.set("SLURM_GPUS_PER_NODE", o.last("gpus-per-node"))
	v.set("SLURM_GPUS_PER_TASK", o.last("gpus-per-task"))
	v.set("SLURM_NTASKS_PER_GPU", s.perGPU)
	v.set("SLURM_GPU_BIND", o.last("gpu-bind"))
	if s.overcommit {
		v.set("SLURM_OVERCOMMIT", 1)
	}
	if s.tasks+s.impliedTasks+s.perNode+s.perGPU > 0 { // some tools take SLURM_NTASKS as a request for several processes
		v.set("SLURM_NTASKS SLURM_NPROCS", sum(l.tasks))
	}
	if memory := int(l.members[0].Task.Resources.Scalar(resource.Mem).Float()); o.has("mem") {
		v.set("SLURM_MEM_PER_NODE", memory)
	} else {
		v.set("SLURM_MEM_PER_CPU", memory/l.cpus[0])
	}
	if a := b.array; a != nil {
		indexes := indexesOf(*a)
		v["SLURM_ARRAY_TASK_MIN"], v["SLURM_ARRAY_TASK_MAX"] = strconv.Itoa(indexes[0]), strconv.Itoa(indexes[len(indexes)-1])
		v.set("SLURM_ARRAY_TASK_COUNT", len(indexes))
		v.set("SLURM_ARRAY_TASK_STEP", max(a.Step, 1))
		v[jobvars.ArrayNumber] = ""
	}
	sp := spec{Tasks: l.tasks, CPUs: l.cpus, Input: o.last("input"), Output: o.last("output"), Error: o.last("error"), Append: b.appends,
		Umask: ownUmask(), SoftLimits: c.propagatedLimits(), Domain: c.flags.TLS.Domain, GPUs: l.gpus(), GPUType: s.gpuType, ReplacesOutput: true}
	for _, cpus := range l.cpus {
		sp.Threads = append(sp.Threads, threadsFor(cpus, s.cpuLimit))
	}
	sp.Ports = maps.Clone(v)
	maps.DeleteFunc(sp.Ports, func(name, _ string) bool { return !slices.Contains(portVariables, name) })
	if sp.Masters, err = c.mastersForJobs(slaves); err != nil {
		return nil, err
	}
	if sp.CA, err = certificatesIn(c.flags.TLS.CA); err != nil {
		return nil, err
	}
	encoded, err := json.Marshal(sp)
	v[specVariable], v[jobclient.ScriptVariable], v[jobvars.Key] = string(encoded), b.script, rand.Text()
	v[jobvars.Number], v[core.HostsVariable] = "", "" // the launcher fills these in
	for _, name := range slices.Sorted(maps.Keys(v)) {
		all = append(all, offer.Variable{Name: name, Value: v[name]})
	}
	return all, err
}

// mastersForJobs returns the user's addresses of the masters, unless a job could not use them.
func (c *call) mastersForJobs(slaves []client.Slave) (addresses []string, err error) {
	local := func(address string) bool {
		host, _, _ := net.SplitHostPort(address)
		return host == "localhost" || net.ParseIP(host).IsLoopback()
	}
	remote := slices.ContainsFunc(slaves, func(s client.Slave) bool { return !local(s.Address) })
	if given := c.flags.Addresses; !cmdutil.IsZK(given) && !(remote && slices.ContainsFunc(given, local)) {
		return given, nil
	}
	masters, err := c.master.Masters(c.ctx)
	for _, m := range masters {
		addresses = append(addresses, m.Address)
	}
	return addresses, err
}
