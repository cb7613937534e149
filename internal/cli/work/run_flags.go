package work

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/isolation/image"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// maxRunCount bounds --count. The output of each copy is read over connections of its own.
const maxRunCount = 1000

const maxRunGPUs = 1024

// runFlags describe a command and its place. meros run and meros submit share most of them.
type runFlags struct {
	master    cmdutil.MasterFlags
	log       cmdutil.LogFlags
	cpus      string
	mem       string
	disk      string
	gpus      int
	count     int
	priority  int
	preempt   bool
	maxTime   time.Duration
	diskIO    offer.DiskIO
	idle      idleFlags
	pull      string
	name      string
	role      string
	env       []string
	inputs    []string
	excluded  []string
	uris      []string
	image     string
	volumes   []string
	network   string
	hostname  string
	asUser    string
	constrain []string
	prefer    []string
	runner    string
	failover  time.Duration
	output    int64
	check     checkFlags
	health    healthFlags
	lease     time.Duration
	secrets   []string
	stdin     bool
	terminal  bool
	publish   []string
	entryArgs bool
	mpi       bool
	perHost   int
	headPort  bool
	headEnds  bool // --end-with-head
	exclusive bool
	grace     time.Duration
	labels    []string
	inherit   bool
	chdir     string
	separate  bool // --independent
}

// addTaskFlags adds the flags that meros run and meros submit share.
func (f *runFlags) addTaskFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	f.master.Add(cmd)
	flags.StringVar(&f.cpus, "cpus", "1", "`number` of CPUs, with up to three decimals")
	flags.StringVar(&f.mem, "mem", "128", "memory in `MB`, or with a unit as in 4G")
	flags.StringVar(&f.disk, "disk", "0", "disk in `MB`, or with a unit as in 20G; none by default")
	flags.IntVar(&f.gpus, "gpus", 0, "`number` of GPUs; none by default")
	flags.IntVar(&f.count, "count", 1, "`number` of copies, up to 1000, that start together or not at all; each has $MEROS_RANK (from 0), $MEROS_COUNT\nand $MEROS_HOSTS (by rank, with commas); when one fails, the others are killed")
	flags.BoolVar(&f.mpi, "mpi", false, "run the copies as the ranks of one Open MPI job; every slave, or --image, needs mpirun and the program")
	flags.IntVar(&f.perHost, "per-host", 0, "at most this `number` of the copies on one host; each has $MEROS_LOCAL_RANK; any by default")
	flags.BoolVar(&f.headPort, "head-port", false, "give rank 0 a free port, which every copy finds at $MEROS_HEAD_HOST and $MEROS_HEAD_PORT")
	flags.BoolVar(&f.headEnds, "end-with-head", false, "when rank 0 has succeeded, kill the other copies and succeed")
	flags.BoolVar(&f.exclusive, "exclusive", false, "give each copy a whole slave: all its CPUs and, without --mem, its memory")
	flags.Var((*timeFlag)(&f.grace), "grace", "how long the command may take to stop between SIGTERM and SIGKILL, up to 24h; 3s by default")
	flags.StringArrayVar(&f.labels, "label", nil, "label as `KEY=VALUE`; may be repeated; none by default")
	flags.BoolVar(&f.inherit, "inherit-env", false, "pass on this shell's environment, without the cluster's credentials and $MEROS_*; --env takes precedence")
	flags.StringVar(&f.chdir, "chdir", "", "working `DIRECTORY` on the slave, usually of a shared file system; . is this one; the sandbox by default")
	flags.IntVar(&f.priority, "priority", 0, "`number` that orders the waiting work of the role, the highest first; 0 by default")
	flags.BoolVar(&f.preempt, "preempt", false, "if there is no room, kill tasks of the role that have a lower --priority")
	flags.IntVar(&f.diskIO.Bandwidth, "disk-bandwidth", 0, "`MiB` a second that it may read, and write, on each disk; needs cgroup v2; no limit by default")
	flags.IntVar(&f.diskIO.IOPS, "disk-iops", 0, "`number` of reads, and of writes, a second on each disk; needs cgroup v2; no limit by default")
	flags.Var((*timeFlag)(&f.maxTime), "max-time", "kill the command after this long, as in 90m, 2d or 2:00:00, not counting up to 10 minutes for --image and --uri;\na short limit lets it start ahead of larger work that waits; none by default")
	flags.StringArrayVar(&f.inputs, "in", nil, "`PATH` of a file or directory to copy into the sandbox under its name; repeatable; none by default")
	flags.StringArrayVar(&f.excluded, "in-exclude", nil, "`PATTERN` to leave out of the directories of --in: a name at any depth, as in .venv or '*.o',\nor with a slash a path in the sandbox; repeatable; none by default")
	flags.StringVar(&f.pull, "pull", "", "`POLICY` for asking the registry for --image: always, if-not-present or never; the slave's by default")
	flags.StringVar(&f.name, "name", "", "name that operators see; the command's by default")
	flags.StringVar(&f.role, "role", resource.AnyRole, "role in which resources are offered; for a tenant, its own by default")
	flags.StringArrayVarP(&f.env, "env", "e", nil, "environment variable for the command, as `NAME=VALUE`; may be repeated; none by default")
	flags.StringArrayVar(&f.uris, "uri", nil, "`URL[,extract|,executable][,cache][,as=NAME]` to fetch into the command's directory first: http, https or file;\nmay be repeated; none by default")
	flags.StringArrayVar(&f.volumes, "volume", nil, "`KIND:WHAT=PATH[,ro]` to mount at PATH: host:/DIRECTORY on the slave, if it allows that, sandbox:DIRECTORY,\nor secret:FILE on this machine, which only the command can read\nunless ,owner=UID[:GID] or ,mode=OCTAL follows; PATH is absolute or relative to the sandbox; may be repeated; none by default")
	flags.StringArrayVar(&f.secrets, "secret", nil, "`NAME,env=VARIABLE` or NAME,file=PATH[,owner=UID[:GID]][,mode=OCTAL] gives the command a secret of meros secret set;\nmay be repeated; none by default")
	flags.StringVar(&f.network, "network", "host", "`NETWORK` of the command: host, none (loopback only), or bridge (a private network, on slaves with --bridge)")
	flags.StringArrayVarP(&f.publish, "publish", "p", nil, "publish a port of the command, as `[HOST:]PORT[/udp]`; HOST is one of the ports that a slave offers, by default any;\nimplies --network bridge; may be repeated; none by default")
	flags.BoolVar(&f.entryArgs, "args", false, "give the words after -- to the entry point of --image, instead of running them; implied if the first begins with -")
	flags.StringVar(&f.hostname, "hostname", "", "host `NAME` for the command; the machine's by default, with a suffix on the bridge")
	flags.StringVar(&f.image, "image", "", "`IMAGE` that is the command's root directory: [HOST/]NAME[:TAG][@sha256:DIGEST] of a registry (docker.io without a HOST),\nlayout:/DIRECTORY[:TAG] or archive:/FILE[:TAG]\nof the slave's disk, as the slave allows; without a COMMAND the image's is run; none by default")
	flags.StringVar(&f.asUser, "user", "", "operating system user for the command; the slave's by default")
	flags.StringArrayVar(&f.constrain, "on", nil, "only slaves with this attribute or hostname, as `NAME=VALUE` or hostname=VALUE; A,B means either value, and NAME!=VALUE any other;\nmay be repeated; any by default")
	flags.StringArrayVar(&f.prefer, "prefer", nil, "slaves to choose first if they have room now, as `NAME=VALUE` like --on; up to 4 times, the first counting most;\nnone by default")
	flags.StringVar(&f.runner, "runner", "", "`NAME` of a custom runtime that slaves have, such as wasm; the slave's own by default")
	flags.Int64Var(&f.output, "keep-output", 110, "`MB` of stdout, and of stderr, that the slave keeps; 10 to 1010")
	f.idle.add(cmd)
	f.check.add(cmd)
	f.health.add(cmd)
	flags.DurationVar(&f.lease, "lease", 0, "kill the command once its slave has had no contact with the masters for this long, 1s to 12h, so that a replacement can start safely;\nnone by default")
	flags.SetInterspersed(false)
}

// spec checks the flags and returns the task that they describe. Pass it to single or gang last.
func (f *runFlags) spec(cmd *cobra.Command, args []string) (launcher.Task, error) {
	if len(f.publish) > 0 && !cmd.Flags().Changed("network") {
		f.network = "bridge"
	}
	f.useTenantDefaults(cmd)
	task, err := f.task(args)
	if err != nil {
		return launcher.Task{}, err
	}
	spec, err := f.schedule(task)
	if err != nil {
		return spec, err
	}
	if err := f.describeProcess(cmd, &spec); err != nil {
		return spec, err
	}
	if spec.Task.Ports, err = f.publishPorts(&spec); err != nil {
		return spec, err
	}
	if err := f.useIdle(&spec); err != nil {
		return spec, err
	}
	return spec, f.checkGang(&spec.Task)
}

func (f *runFlags) task(args []string) (offer.Task, error) {
	amounts := make([]resource.Resource, 0, 3)
	for _, a := range []struct{ name, text string }{{resource.CPUs, f.cpus}, {resource.Mem, f.mem}, {resource.Disk, f.disk}} {
		n, err := cmdutil.ParseAmount(a.text)
		if err != nil && a.name != resource.CPUs {
			return offer.Task{}, cmdutil.BadFlag(a.name, a.text, "must be a number of MB with at most three decimals, or have a unit K, M, G or T, as in 512 or 1.5G")
		}
		if err != nil {
			return offer.Task{}, cmdutil.BadFlag(a.name, a.text, "must be a number of at most three decimals, as in 0.5")
		}
		if n == 0 && a.name != resource.Disk {
			return offer.Task{}, cmdutil.BadFlag(a.name, a.text, "must be above zero")
		}
		amounts = append(amounts, resource.NewScalar(a.name, n))
	}
	if f.gpus < 0 || f.gpus > maxRunGPUs {
		return offer.Task{}, cmdutil.BadFlag("gpus", strconv.Itoa(f.gpus), fmt.Sprintf("must be a whole number from 0 to %d", maxRunGPUs))
	}
	amounts = append(amounts, resource.NewScalar(resource.GPUs, resource.Units(int64(f.gpus))))
	wanted, err := resource.New(amounts...)
	if err != nil {
		return offer.Task{}, cmdutil.Usagef("%v", err)
	}
	var id [6]byte
	if _, err := rand.Read(id[:]); err != nil {
		return offer.Task{}, err
	}
	task := offer.Task{
		ID:        offer.TaskID("run-" + hex.EncodeToString(id[:])),
		Name:      f.name,
		Resources: wanted,
		Command:   &offer.Command{Arguments: args, User: f.asUser},
	}
	if f.entryArgs && f.image == "" {
		return offer.Task{}, cmdutil.BadFlag("args", "true", "needs --image")
	}
	if len(args) > 0 && !f.entryArgs && (f.image == "" || !strings.HasPrefix(args[0], "-")) {
		task.Command.Value = args[0]
	}
	if f.image != "" {
		task.Image = &offer.Image{Reference: f.image}
		if err := offercheck.ValidateImage(task.Image); err != nil {
			return offer.Task{}, cmdutil.BadFlag("image", f.image, strings.TrimPrefix(err.Error(), "image.reference"))
		}
		if err := image.ValidateReference(f.image); err != nil && f.runner == "" { // a runner may have names of its own
			return offer.Task{}, cmdutil.BadFlag("image", f.image, err.Error())
		}
	}
	if f.pull != "" {
		if task.Image == nil {
			return offer.Task{}, cmdutil.BadFlag("pull", f.pull, "needs --image")
		}
		if task.Image.Pull.UnmarshalText([]byte(f.pull)) != nil {
			return offer.Task{}, cmdutil.BadFlag("pull", f.pull, "must be always, if-not-present or never")
		}
	}
	task.Name = cmp.Or(task.Name, task.Command.Value, f.image)
	if f.output < 10 || f.output > 1010 {
		return offer.Task{}, cmdutil.BadFlag("keep-output", strconv.FormatInt(f.output, 10), "must be from 10 to 1010")
	}
	task.Streams = &offer.Streams{OutputBytes: 10 << 20, OutputFiles: cmp.Or(int((f.output+9)/10)-1, -1)}
	for _, e := range f.env {
		name, value, ok := strings.Cut(e, "=")
		if !ok || name == "" {
			return offer.Task{}, cmdutil.BadFlag("env", e, "must be NAME=VALUE")
		}
		task.Command.Environment = append(task.Command.Environment, offer.Variable{Name: name, Value: value})
	}
	for _, text := range f.uris {
		u := parseURI(text)
		if err := offer.ValidateURIs([]offer.URI{u}); err != nil {
			return offer.Task{}, cmdutil.BadFlag("uri", text, strings.TrimPrefix(err.Error(), "uris[0]."))
		}
		task.Command.URIs = append(task.Command.URIs, u)
	}
	task.MaxCompletion = slaveTimeLimit(&task, f.maxTime)
	if err := f.room(&task); err != nil {
		return offer.Task{}, err
	}
	if err := addSecrets(&task, f.secrets); err != nil {
		return offer.Task{}, err
	}
	if task.Check, err = f.check.check(); err != nil {
		return offer.Task{}, err
	}
	if task.Health, err = f.health.check(); err != nil {
		return offer.Task{}, err
	}
	task.Lease = f.lease
	if err := offercheck.ValidateLease(f.lease); err != nil {
		return offer.Task{}, cmdutil.BadFlag("lease", f.lease.String(), fmt.Sprintf("must be from %v to %v, or 0 for none", offer.MinLease, offer.MaxLease))
	}
	return task, nil
}

// parseURI reads options from the end, because a URI may have commas of its own.
func parseURI(text string) offer.URI {
	u := offer.URI{Value: text}
	for {
		rest, option, found := strings.CutLast(u.Value, ",")
		if !found {
			return u
		}
		name, named := strings.CutPrefix(option, "as=")
		switch {
		case option == "extract":
			u.Extract = true
		case option == "executable":
			u.Executable = true
		case option == "cache":
			u.Cache = true
		case named:
			u.OutputFile = name
		default:
			return u
		}
		u.Value = rest
	}
}

// schedule adds where and how urgently the task runs.
func (f *runFlags) schedule(task offer.Task) (launcher.Task, error) {
	spec := launcher.Task{Task: task, Priority: f.priority, Preempt: f.preempt}
	if err := resource.ValidateRole(f.role); err != nil {
		return spec, cmdutil.BadFlag("role", f.role, err.Error())
	}
	switch count := strconv.Itoa(f.count); {
	case f.count < 1 || f.count > maxRunCount:
		return spec, cmdutil.BadFlag("count", count, fmt.Sprintf("must be from 1 to %d", maxRunCount))
	case f.count > 1 && f.terminal:
		return spec, cmdutil.BadFlag("count", count, "must be 1 with --terminal")
	case f.count > 1 && f.stdin && (f.separate || f.mpi):
		return spec, cmdutil.BadFlag("count", count, "must be 1 with --stdin and either --independent or --mpi")
	case len(f.constrain) > core.MaxConstraints:
		return spec, cmdutil.Usagef("--on is given %d times: at most %d are allowed", len(f.constrain), core.MaxConstraints)
	}
	var err error
	if spec.Preferences, err = f.preferences(); err != nil {
		return spec, err
	}
	spec.Constraints, err = f.constraints()
	return spec, cmp.Or(err, checkPriority(f.priority))
}

// useTenantDefaults gives meros run the role and the user of a tenant who may not use the default ones.
func (f *runFlags) useTenantDefaults(cmd *cobra.Command) {
	cfg, err := f.master.TLS.Config()
	if err != nil || cfg == nil {
		return
	}
	if leaf, _ := transport.Leaf(cfg); leaf == nil || !ca.IsTenant(leaf) {
		return
	}
	var me cmdutil.Whoami
	_ = f.master.Ask(cmd.Context(), http.MethodGet, "/access/whoami", nil, &me) // subscribing reports the same failure
	if !cmd.Flags().Changed("role") {
		f.role = cmp.Or(me.DefaultRole, f.role)
	}
	f.asUser = cmp.Or(f.asUser, me.DefaultUser)
}
