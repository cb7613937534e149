package slurm

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// The options that sbatch and srun share.
const (
	jobOptions = `account,A= chdir,D= constraint,C= cpus-per-gpu= cpus-per-task,c= error,e= exclude,x= exclusive? export= gpu-bind= gpus,G=
		gpus-per-node= gpus-per-task= gres= input,i= job-name,J= mem= mem-per-cpu= mem-per-gpu= mincpus= nice? nodelist,w= nodes,N= ntasks,n=
		ntasks-per-gpu= ntasks-per-node|tasks-per-node= open-mode= output,o= partition,p= priority= quiet,Q time,t= tmp= uid= verbose,v
		clusters|cluster,M= comment= wckey= cores-per-socket= extra-node-info,B= overcommit,O sockets-per-node= threads-per-core=
		cpu-limit= propagate? `
	ignoredJobOptions = `acctg-freq= contiguous core-spec,S= cpu-freq= delay-boot= distribution,m=
		gpu-freq= gres-flags= hint= mail-type= mail-user= mcs-label= mem-bind= network= no-kill,k?
		ntasks-per-core= ntasks-per-socket= oversubscribe,s prefer= profile= qos,q= spread-job switches=
		thread-spec= time-min= use-min-nodes `
	refusedJobOptions = `bb= bbf= container= deadline= gid= gpus-per-socket= licenses,L= nodefile,F= reboot reservation= tres-per-task= `
)

var sbatchOptions = newOptions(jobOptions+`array,a= begin,b= dependency,d= hold,H ignore-pbs no-requeue parsable requeue signal= test-only
	wait,W wrap=`, ignoredJobOptions+"get-user-env? kill-on-invalid-dep= wait-all-nodes=", refusedJobOptions+"batch= export-file=")

// sbatchVariables are the variables, after SBATCH_, that stand for options.
var sbatchVariables = map[string]string{"ACCOUNT": "account", "ARRAY_INX": "array", "BATCH": "batch", "BURST_BUFFER": "bb", "CLUSTERS": "clusters",
	"CONSTRAINT": "constraint", "CONTAINER": "container", "CPUS_PER_GPU": "cpus-per-gpu", "DISTRIBUTION": "distribution", "ERROR": "error",
	"EXCLUSIVE": "exclusive", "EXPORT": "export", "GPUS": "gpus", "GPUS_PER_NODE": "gpus-per-node", "GPUS_PER_SOCKET": "gpus-per-socket",
	"GPUS_PER_TASK": "gpus-per-task", "GRES": "gres", "IGNORE_PBS": "ignore-pbs", "INPUT": "input", "JOB_NAME": "job-name",
	"MEM_PER_CPU": "mem-per-cpu", "MEM_PER_GPU": "mem-per-gpu", "MEM_PER_NODE": "mem", "NO_KILL": "no-kill", "NO_REQUEUE": "no-requeue",
	"OPEN_MODE": "open-mode", "OUTPUT": "output", "OVERCOMMIT": "overcommit", "PARTITION": "partition", "QOS": "qos", "REQUEUE": "requeue",
	"RESERVATION": "reservation", "GPU_BIND": "gpu-bind", "SIGNAL": "signal", "TIMELIMIT": "time", "WAIT": "wait", "WCKEY": "wckey",
	"CPU_LIMIT": "cpu-limit"}

// signalDelay is the least time from a job's start to the signal of --signal. Slurm looks at the limits
// as seldom, and a signal that came at once would find no handler and end the job.
const signalDelay = 30 * time.Second

// stopGrace is Slurm's default KillWait.
const stopGrace = 30 * time.Second

// A batchJob is what sbatch has been asked for.
type batchJob struct {
	options      options
	script       string
	argv         []string // the script's path and arguments
	name         string
	directory    string
	shape        shape
	limit        time.Duration
	warning      *offer.TimeWarning
	array        *core.Array
	begin        time.Time
	priority     int
	appends      bool
	dependencies []dependency
}

// numberWait is how long sbatch asks for the number of a job that is stored. A tool would submit the job
// again if sbatch failed.
const numberWait = 5 * time.Minute

// isRefusal reports whether the same request would fail again.
func isRefusal(err error) bool {
	refusal, is := errors.AsType[*client.Error](err)
	return is && refusal.Status < http.StatusTooManyRequests
}

func sbatch(c *call) error {
	b, err := c.readJob()
	if err != nil {
		return err
	}
	return c.connect(changeWait, func() error {
		id, err := c.submit(b)
		if err != nil || id == "" {
			return err
		}
		j, err := c.jobs.Get(c.ctx, id)
		for begun := time.Now(); err != nil && !isRefusal(err) && time.Since(begun) < numberWait; {
			time.Sleep(time.Second)
			j, err = c.jobs.Get(c.ctx, id)
		}
		if err != nil {
			return fmt.Errorf("the job is submitted as %s, but its number is not known: %w", id, err)
		}
		if c.options.has("parsable") {
			fmt.Fprintln(c.out, j.Number)
		} else if !c.options.has("quiet") {
			fmt.Fprintln(c.out, "Submitted batch job", j.Number)
		}
		if err := c.out.Flush(); err != nil || !c.options.has("wait") {
			return err
		}
		return c.await(j)
	})
}

// readJob reads the script, and puts its options below those of the environment and the command line.
func (c *call) readJob() (*batchJob, error) {
	b := &batchJob{name: "sbatch", argv: []string{"sbatch"}}
	from := c.in
	switch {
	case c.options.has("wrap") && len(c.args) > 0:
		return nil, fmt.Errorf("argument %.80q: none is allowed with --wrap", c.args[0])
	case c.options.has("wrap"):
		b.name, b.argv, from = "wrap", []string{"wrap"}, strings.NewReader("#!/bin/sh\n:\n"+c.options.last("wrap")+"\n")
	case len(c.args) > 0:
		file, err := os.Open(c.args[0])
		if err != nil {
			return nil, fmt.Errorf("unable to open the script: %w", err)
		}
		defer file.Close()
		path, _ := absolutePath(c.args[0]) // the job's directory, below, reports the failure
		b.name, b.argv, from = filepath.Base(path), append([]string{path}, c.args[1:]...), file
	}
	inherited, err := sbatchOptions.fromEnvironment("SBATCH_", sbatchVariables)
	if err == nil {
		b.script, b.options, err = parseScript(from)
	}
	if err != nil {
		return nil, err
	}
	b.options.override(inherited)
	b.options.override(c.options)
	c.options = b.options
	if err := c.checkOptions(sbatchOptions); err != nil {
		return nil, err
	}
	if line := ForeignArray(b.script); line != "" && !c.options.has("array") && !c.options.has("ignore-pbs") {
		return nil, fmt.Errorf("the script's line %.80q has no effect on Meros: give --array, or --ignore-pbs to run the script once", line)
	}
	for _, foreign := range []string{"#PBS", "#BSUB"} { // Slurm translates some of these
		if strings.Contains(b.script, "\n"+foreign+" ") && !c.options.has("ignore-pbs") {
			c.warn("the script's %s lines have no effect on Meros; write #SBATCH lines", foreign)
		}
	}

	r := &reader{options: b.options}
	b.name, b.shape = cmp.Or(r.last("job-name"), b.name), readShape(r)
	b.limit, b.warning = read(r, "time", parseLimit), read(r, "signal", parseWarning)
	b.begin = read(r, "begin", func(text string) (time.Time, error) { return parseDate(text, c.now, true) })
	b.priority, b.appends = readPriority(r), read(r, "open-mode", oneOf("append", "truncate")) == "append"
	if r.err != nil {
		return nil, r.err
	}
	c.warnOfTopology(&b.shape)
	c.warnOfGPUBinding()
	if b.warning != nil && b.limit > 0 {
		b.warning.Before = min(b.warning.Before, b.limit-signalDelay)
	}
	// In Slurm the controller refuses these, so the exit status is that of a refused submission.
	b.array, b.dependencies = read(r, "array", parseArray), read(r, "dependency", parseDependencies)
	if r.err != nil {
		return nil, errors.New(r.err.Error())
	}
	b.directory, err = absolutePath(r.last("chdir"))
	c.warnOfTemporary(b.directory, r.last("output"), r.last("error"))
	return b, err
}

// warnOfTemporary names the first of a job's directory and files that tasks do not share. The job
// would fail, but only its slave knows that for sure.
func (c *call) warnOfTemporary(directory string, files ...string) {
	for _, path := range append([]string{""}, files...) {
		if !filepath.IsAbs(path) {
			path = cmdutil.PathIn(directory, path)
		}
		for _, private := range []string{"/tmp", "/var/tmp"} {
			if strings.HasPrefix(path+"/", private+"/") {
				c.warn("%s: each task has its own %s, unless its slave has --shared-tmp; use a shared file system", path, private)
				return
			}
		}
	}
}

// parseArray drops brackets wherever they are, as Slurm does.
func parseArray(text string) (*core.Array, error) {
	return jobclient.ParseIndices(strings.NewReplacer("[", "", "]", "").Replace(text))
}

func readPriority(r *reader) int {
	nice := read(r, "nice", func(text string) (int, error) {
		return between(-core.MaxPriority, core.MaxPriority)(cmp.Or(text, "100"))
	})
	return cmp.Or(read(r, "priority", between(0, core.MaxPriority)), -nice)
}

// A dependency is a job that must have ended in the way that kind names. A singleton has no job.
type dependency struct {
	kind string
	job  ref
}

func parseDependencies(text string) (all []dependency, err error) {
	if strings.Contains(text, "?") {
		return nil, errors.New("must not have alternatives with ?, which Meros does not support")
	}
	kind := "afterany"
	for _, item := range splitList(strings.ToLower(text)) {
		if item == singleton {
			all = append(all, dependency{kind: singleton})
			continue
		}
		ids := strings.Split(item, ":")
		if len(ids) > 1 {
			kind, ids = ids[0], ids[1:]
		}
		if !slices.Contains([]string{"afterok", "afterany", "afternotok"}, kind) {
			return nil, fmt.Errorf("%.40q is not supported on Meros (allowed: afterok, afterany, afternotok and singleton)", kind)
		}
		for _, id := range ids {
			r, err := parseRef(id)
			if err != nil {
				return nil, err
			}
			all = append(all, dependency{kind, r})
		}
	}
	return all, nil
}

// resolve returns the launcher's IDs of the dependencies, by kind.
func (c *call) resolve(b *batchJob) (map[string][]string, error) {
	dependencies := slices.DeleteFunc(slices.Clone(b.dependencies), func(d dependency) bool { return d.kind == singleton })
	var refs []ref
	for _, d := range dependencies {
		refs = append(refs, d.job)
	}
	found, err := c.numbered(refs)
	if err != nil {
		return nil, err
	}
	ids := map[string][]string{}
	if b.isSingleton() {
		if ids["afterany"], err = c.predecessors(b.name); err != nil {
			return nil, err
		}
	}
	for _, d := range dependencies {
		targets := d.job.targets(found)
		if len(targets) == 0 {
			return nil, fmt.Errorf("--dependency: there is no job %s, or its record has expired", d.job.text)
		}
		ids[d.kind] = slices.Compact(slices.Sorted(slices.Values(append(ids[d.kind], targets...))))
	}
	return ids, nil
}

// submit returns the launcher's ID of the job, or "" for --test-only.
func (c *call) submit(b *batchJob) (string, error) {
	me, err := c.whoami()
	if err != nil {
		return "", err
	}
	slaves, err := c.slavesFor(&b.shape, b.options.last("account"), me)
	if err != nil {
		return "", err
	}
	l, err := b.shape.arrange(slaves)
	switch {
	case err != nil:
		return "", err
	case b.options.has("test-only") && !l.fits:
		return "", errors.New("the present slaves could not hold the job")
	case b.options.has("test-only"):
		fmt.Fprintf(c.errOut, "sbatch: the job would use %d processors on %d nodes\n", sum(l.cpus), len(l.cpus))
		return "", nil
	case !l.fits:
		c.warn("the present slaves could not hold the job even if they were empty, so it waits for others")
	}
	after, err := c.resolve(b)
	if err != nil {
		return "", err
	}
	labels := b.labels(&l, &me, partitionsOf(slaves)[0])
	environment, err := c.environment(b, &l, labels, slaves)
	if err != nil {
		return "", err
	}
	// A random ID has no dash, so it is in no tenant's part of the IDs. With it, a request that is sent
	// again after a failover creates nothing.
	id := "s" + strings.ToLower(rand.Text()[:12])
	send := func(user string) ([]string, error) {
		return c.jobs.Submit(c.ctx, b.submission(id, user, &l, labels, environment, after))
	}
	user := cmp.Or(b.options.last("uid"), me.DefaultUser)
	ids, err := send(user)
	if refusal, is := errors.AsType[*client.Error](err); is && refusal.Status == http.StatusForbidden && me.DefaultUser == userName() && !b.options.has("uid") {
		user = "" // whoami does not know what a master's own Authorizer allows
		ids, err = send(user)
	}
	if err != nil || len(ids) != 1 {
		if refusal, is := errors.AsType[*client.Error](err); !is || refusal.Status == http.StatusGatewayTimeout {
			return "", fmt.Errorf("%w; the job may have been stored, and meros batch show %s would then find it", cmp.Or(err, errors.New("no ID")), id)
		}
		return "", fmt.Errorf("the submission has failed: %w", err)
	}
	c.warnOfUser(user)
	return ids[0], nil
}

// The labels of a job of sbatch. Those without a value are left out.
const (
	labelUser      = "slurm.user"
	labelSize      = "slurm.size" // nodes, tasks, cpus and a node's MB, with blanks between them
	labelPartition = "slurm.partition"
	labelAccount   = "slurm.account"
	labelRequeue   = "slurm.requeue"
	labelGPUs      = "slurm.gpus" // of all nodes
	labelGRES      = "slurm.gres"
)

func (b *batchJob) labels(l *layout, me *cmdutil.Whoami, defaultPartition string) map[string]string {
	o := b.options
	labels := map[string]string{
		labelUser:       userName(),
		labelSize:       fmt.Sprint(len(l.cpus), sum(l.tasks), sum(l.cpus), int(l.members[0].Task.Resources.Scalar(resource.Mem).Float())),
		labelGRES:       b.shape.gresPerNode(),
		labelPartition:  cmp.Or(o.last("partition"), defaultPartition),
		labelAccount:    strings.TrimPrefix(cmp.Or(o.last("account"), me.DefaultRole), resource.AnyRole),
		"slurm.comment": o.last("comment"), "slurm.wckey": o.last("wckey"), "slurm.output": o.last("output"), "slurm.error": o.last("error"),
	}
	if gpus := sum(l.gpus()); gpus > 0 {
		labels[labelGPUs] = strconv.Itoa(gpus)
	}
	if me.Name != "" { // the launcher may put a prefix before the job's own name
		labels["slurm.name"] = b.name
	}
	if o.has("no-requeue") {
		labels[labelRequeue] = "no"
	}
	if b.isSingleton() {
		labels[labelSingleton] = "yes"
	}
	maps.DeleteFunc(labels, func(_, value string) bool { return value == "" })
	return labels
}

// submission returns the job. Only its first node has the script and the environment.
func (b *batchJob) submission(id, user string, l *layout, labels map[string]string, environment []offer.Variable, after map[string][]string) job.Submission {
	members := slices.Clone(l.members)
	for i := range members {
		t := &members[i]
		t.Role, t.Process = b.options.last("account"), &core.Process{Directory: b.directory}
		t.Task.ID, t.Task.Name, t.Task.Kill.Grace = offer.TaskID(id), b.name, stopGrace
		t.Task.MaxCompletion, t.Task.Warning = b.limit, b.warning
		command := &offer.Command{Value: agentName, Arguments: []string{agentName}, User: user}
		if t.Task.Command = command; i == 0 {
			command.Arguments, command.Environment = append(command.Arguments, b.argv...), slices.Clip(environment)
			for _, key := range slices.Sorted(maps.Keys(labels)) {
				t.Task.Labels = append(t.Task.Labels, resource.Label{Key: key, Value: labels[key]})
			}
		}
		command.Environment = append(command.Environment, offer.Variable{Name: jobvars.OOMKill, Value: jobvars.OneProcess})
		if len(members) > 1 {
			t.Task.ID, t.Set, t.Ports = offer.TaskID(id+"-"+strconv.Itoa(i)), id, 1
			t.Constraints = append(slices.Clip(t.Constraints), core.Constraint{Field: core.FieldHostname, Op: core.Unique})
			command.Environment = append(command.Environment, offer.Variable{Name: rankVariable, Value: strconv.Itoa(i)},
				offer.Variable{Name: core.LeaderVariable}, offer.Variable{Name: core.KeyVariable})
		}
	}
	retry, held := &core.Retry{}, b.options.has("hold")
	if b.options.has("no-requeue") {
		retry.Losses = core.Never
	}
	if len(members) > 1 {
		return job.Submission{Groups: []core.Group{{ID: id, Tasks: members, EndWithFirst: true, Priority: b.priority, Retry: retry, Held: held,
			Array: b.array, Limit: b.singletonLimit(), Start: b.begin,
			After: after["afterok"], AfterAny: after["afterany"], AfterFailure: after["afternotok"]}}}
	}
	t := &members[0]
	t.Limit = b.singletonLimit()
	t.Array, t.Priority, t.Retry, t.Held, t.Start = b.array, b.priority, retry, held, b.begin
	t.After, t.AfterAny, t.AfterFailure = after["afterok"], after["afterany"], after["afternotok"]
	return job.Submission{Tasks: members}
}

// await waits for a job's end, also through failovers. The error has its exit status: for an array the
// highest of its members', and 1 for an end without one.
func (c *call) await(j job.Job) error {
	for !j.State.Ended() {
		next, err := c.jobs.Next(c.ctx, j, 20*time.Second)
		if isRefusal(err) {
			return err
		} else if err != nil {
			c.warn("still waiting for job %d: %s", j.Number, cmdutil.OneLine(err))
			time.Sleep(time.Second)
			continue
		}
		j = next
	}
	if j.State == job.Succeeded {
		return nil
	}
	failed, status := []job.Job{j}, 1
	if j.Array != nil {
		var err error
		if failed, _, err = c.jobs.Collect(c.ctx, job.Query{Filter: job.Filter{Parent: j.ID, States: []job.State{job.Failed}}}, 0); err != nil {
			return err
		}
	}
	for i, f := range failed {
		switch unopened := lacksOutput(f.Reason, f.ExitStatus); {
		case f.Reason == job.ReasonExit && f.ExitStatus != nil && !unopened:
			status = max(status, *f.ExitStatus)
		case i == 0 && unopened:
			c.warn("job %d could not open its files; meros logs %s says why", j.Number, f.ID)
		case i == 0:
			c.warn("job %d: %s", j.Number, f.Error)
		}
	}
	return cmdutil.ExitCode(status)
}
