package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// The limits of a job.
const (
	maxNodes = 1000
	maxTasks = 100_000
	maxCPUs  = 10_000 // of a task
	maxGPUs  = 10_000
)

const (
	// partitionAttribute is the attribute of slaves whose values are the partitions.
	partitionAttribute = offer.PartitionAttribute
	// everySlave is the default partition, unless all slaves are in the same one.
	everySlave = "all"
	// fallbackMemory is the MB for each cpu while no slave says how much there is.
	fallbackMemory = 1024
)

// A shape is the size and the place that a job asks for. Zero means that the option is not given.
type shape struct {
	nodes, mostNodes, tasks, perNode         int
	cpusPerTask, cpusPerGPU, leastCPUs       int
	gpus, gpusPerNode, gpusPerTask, perGPU   int
	memory, memoryPerCPU, memoryPerGPU, disk int
	exclusive, allMemory                     bool
	hosts, partitions                        []string
	constraints                              []core.Constraint

	gpuType    string
	overcommit bool // a node has the cpus of one task, however many it runs
	// impliedTasks is the number of tasks that other options stand for without --ntasks.
	impliedTasks int
	// byTopology is set if impliedTasks comes from topologyOptions.
	byTopology bool
	// cpuLimit is the cpus that the job may use on a node while they are idle.
	cpuLimit resource.Scalar
}

var memoryOptions = []string{"mem", "mem-per-cpu", "mem-per-gpu"}

func readShape(r *reader) (s shape) {
	nodes := read(r, "nodes", parseNodes)
	s.nodes, s.mostNodes = nodes[0], nodes[1]
	s.tasks, s.perNode = read(r, "ntasks", between(1, maxTasks)), read(r, "ntasks-per-node", between(1, maxTasks))
	s.cpusPerTask, s.cpusPerGPU = read(r, "cpus-per-task", between(1, maxCPUs)), read(r, "cpus-per-gpu", between(1, maxCPUs))
	s.leastCPUs, s.perGPU = read(r, "mincpus", between(1, maxCPUs)), read(r, "ntasks-per-gpu", between(1, maxTasks))
	s.readGPUs(r)
	s.memory, s.memoryPerCPU = read(r, "mem", parseSize), read(r, "mem-per-cpu", parseSize)
	s.memoryPerGPU, s.disk = read(r, "mem-per-gpu", parseSize), read(r, "tmp", parseSize)
	s.allMemory = r.has("mem") && s.memory == 0
	s.exclusive = r.has("exclusive")
	s.overcommit = r.has("overcommit")
	s.cpuLimit = read(r, "cpu-limit", parseCPULimit)
	s.hosts, s.partitions = read(r, "nodelist", expandHosts), splitList(r.last("partition"))
	s.constraints = read(r, "constraint", parseFeatures)
	if hosts := read(r, "exclude", expandHosts); len(hosts) > 0 {
		s.constraints = append(s.constraints, core.Constraint{Field: core.FieldHostname, Op: core.Unlike, Value: anyOf(hosts)})
	}
	if len(s.partitions) > 0 && !slices.Contains(s.partitions, everySlave) {
		s.constraints = append(s.constraints, core.Constraint{Field: partitionAttribute, Op: core.Like, Value: anyOf(s.partitions)})
	}
	given := slices.DeleteFunc(slices.Clone(memoryOptions), func(name string) bool { return !r.has(name) })
	if len(given) > 1 {
		r.err = cmp.Or(r.err, fmt.Errorf("--%s and --%s exclude each other", given[0], given[1]))
	}
	s.implyTasks(r)
	return s
}

func anyOf(words []string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = regexp.QuoteMeta(word)
	}
	return strings.Join(quoted, "|")
}

// parseNodes reads MIN[-MAX].
func parseNodes(text string) ([2]int, error) {
	first, last, ranged := strings.Cut(text, "-")
	if !ranged {
		last = first
	}
	least, err := between(1, maxNodes)(first)
	most, tooMany := between(least, maxNodes)(last)
	if err != nil || tooMany != nil {
		return [2]int{}, fmt.Errorf("must be a number from 1 to %d, or MIN-MAX", maxNodes)
	}
	return [2]int{least, most}, nil
}

func splitFeatures(text string) []string { return splitList(strings.ReplaceAll(text, "&", ",")) }

// parseFeatures reads attributes that a slave must have, as in "ssd&rack=a".
func parseFeatures(text string) (all []core.Constraint, err error) {
	if strings.ContainsAny(text, "|[]()*!") {
		return nil, errors.New("must be attributes of slaves, as NAME or NAME=VALUE with & between them; there are no alternatives or counts")
	}
	for _, feature := range splitFeatures(text) {
		c := core.Constraint{Field: feature, Op: core.Like, Value: ".*"}
		if name, value, found := strings.Cut(feature, "="); found {
			c.Field, c.Value = name, regexp.QuoteMeta(jobclient.NormalNumber(value))
		}
		all = append(all, c)
	}
	return all, nil
}

func partitionsOfSlave(s *client.Slave) []string {
	if names := jobclient.Values(s, partitionAttribute); len(names) > 0 {
		return names
	}
	return []string{everySlave}
}

// partitionsOf returns the names of the partitions, the default one first.
func partitionsOf(slaves []client.Slave) (all []string) {
	for i := range slaves {
		all = append(all, partitionsOfSlave(&slaves[i])...)
	}
	slices.Sort(all)
	if all = slices.Compact(all); len(all) == 1 {
		return all
	}
	return append([]string{everySlave}, slices.DeleteFunc(all, func(name string) bool { return name == everySlave })...)
}

// slaves lists those that are not gone, and those that pools would add. Slurm's users know a node by
// its name, so the unreachable slave that a reinstalled host has left is not listed.
func (c *call) slaves() ([]client.Slave, error) {
	slaves, err := jobclient.Nodes(c.ctx, c.master, "")
	if err != nil {
		return nil, err
	}

	connected := map[string]bool{}
	for _, s := range slaves {
		if s.State == "connected" {
			connected[s.Hostname] = true
		}
	}
	isReplaced := func(s client.Slave) bool { return s.State == "unreachable" && connected[s.Hostname] }
	return slices.DeleteFunc(slaves, isReplaced), nil
}

// slavesFor is slaves, without the pools that add nothing for a job's account. The slaves are
// exact only in what arrange reads for the shape.
func (c *call) slavesFor(s *shape, account string, me cmdutil.Whoami) ([]client.Slave, error) {
	role := cmp.Or(account, me.DefaultRole, resource.AnyRole)
	names := []string{resource.CPUs, resource.Mem, resource.GPUs, partitionAttribute, gpuTypeAttribute}
	if s.disk > 0 {
		names = append(names, resource.Disk)
	}
	for _, constraint := range s.constraints {
		names = append(names, constraint.Field)
	}
	if len(s.hosts) > 0 || slices.Contains(names, core.FieldHostname) || slices.Contains(names, "hostname") {
		return jobclient.Nodes(c.ctx, c.master, role)
	}
	return jobclient.AlikeNodes(c.ctx, c.master, role, names)
}

// A layout is a job's share of each of its nodes.
type layout struct {
	members     []core.Task
	tasks, cpus []int
	fits        bool // the slaves could hold it if they were empty
	// slots is how many tasks each node has room for, if the job has whole nodes and no number of tasks.
	slots []int
}

// arrange spreads a job over as few nodes as it allows and the slaves can hold.
func (s shape) arrange(slaves []client.Slave) (l layout, err error) {
	for _, name := range s.partitions {
		if known := partitionsOf(slaves); len(slaves) > 0 && name != everySlave && !slices.Contains(known, name) {
			return l, fmt.Errorf("invalid partition %.80q (allowed: %s)", name, strings.Join(known, ", "))
		}
	}
	for _, host := range s.hosts {
		if !slices.ContainsFunc(slaves, func(s client.Slave) bool { return s.Hostname == host && s.State != jobclient.StateOnDemand }) {
			return l, fmt.Errorf("--nodelist: no slave has the host name %.80q; sinfo lists them", host)
		}
	}
	if s.mostNodes > 0 && len(s.hosts) > s.mostNodes { // the job gets some of them
		s.constraints = append(slices.Clip(s.constraints), core.Constraint{Field: core.FieldHostname, Op: core.Like, Value: anyOf(s.hosts)})
		s.hosts = nil
	}
	if err := s.constrainGPUType(slaves); err != nil {
		return l, err
	}
	if s.memoryPerCPU == 0 {
		s.memoryPerCPU = s.defaultMemory(slaves)
	}
	s.tasks = cmp.Or(s.tasks, s.impliedTasks, s.perGPU*max(s.gpus, s.gpusPerNode*max(s.nodes, 1)))
	least := max(s.nodes, len(s.hosts), 1)
	most := cmp.Or(s.mostNodes, max(least, s.tasks, s.gpus))
	if s.tasks > 0 {
		least, most = min(least, s.tasks), min(most, s.tasks)
	}
	if s.tasks > 0 && s.perNode > 0 {
		if least = max(least, (s.tasks+s.perNode-1)/s.perNode); s.mostNodes > 0 && least > s.mostNodes {
			return l, fmt.Errorf("--ntasks %d: %d nodes with --ntasks-per-node %d hold fewer", s.tasks, s.mostNodes, s.perNode)
		}
	}
	if least > maxNodes || max(s.tasks, least*s.perNode) > maxTasks {
		return l, fmt.Errorf("the job is too large (allowed: %d nodes and %d tasks)", maxNodes, maxTasks)
	}
	// A job that does not fit gets nodes of a size that the slaves have, so that more of them would help.
	nodes := 0
	for n := least; n <= min(max(most, least), maxNodes) && !l.fits && (nodes == 0 || n <= len(slaves)); n++ {
		largest, _, _ := s.member(0, n)
		holders := holdersOf(slaves, &largest)
		l.fits = len(holders) >= n && jobclient.AtOnce(holders) >= n
		if l.fits || len(holders) > 0 && nodes == 0 {
			nodes = n
		}
	}
	nodes = cmp.Or(nodes, least)
	for i := range nodes {
		t, tasks, cpus := s.member(i, nodes)
		if i < len(s.hosts) {
			t.Constraints = append(t.Constraints, core.Constraint{Field: core.FieldHostname, Op: core.Cluster, Value: s.hosts[i]})
			l.fits = l.fits && jobclient.Room(slaves, &t) > 0
		}
		if s.exclusive {
			hosts := nodes
			if i < len(s.hosts) {
				hosts = 1
			}
			if err := s.takeWholeNode(slaves, &t, hosts); err != nil {
				return l, fmt.Errorf("--exclusive: %w", err)
			}
			cpus = int(t.Task.Resources.Scalar(resource.CPUs).Float())
			if s.tasks+s.perNode == 0 {
				l.slots = append(l.slots, max(cpus/max(s.cpusPerTask, 1), 1))
			}
		} else if holders := holdersOf(slaves, &t); s.allMemory && len(holders) > 0 {
			jobclient.SetAmount(&t, resource.Mem, resource.Units(leastOf(holders, resource.Mem)))
		}
		if err := s.limitCPUs(&t); err != nil {
			return l, err
		}
		l.members, l.tasks, l.cpus = append(l.members, t), append(l.tasks, tasks), append(l.cpus, cpus)
	}
	return l, nil
}

// takeWholeNode gives a member all cpus and GPUs of a slave, and without --mem its memory. Where the
// slaves differ, it gets the GPUs that all of them have.
func (s *shape) takeWholeNode(slaves []client.Slave, t *core.Task, hosts int) error {
	memory, err := jobclient.Exclusive(slaves, t, hosts)
	if err != nil {
		return err
	}
	if s.memory == 0 {
		jobclient.SetAmount(t, resource.Mem, memory)
	}
	if gpus := leastOf(holdersOf(slaves, t), resource.GPUs); gpus > 0 {
		jobclient.SetAmount(t, resource.GPUs, resource.Units(gpus))
	}
	return nil
}

// leastOf returns the whole units of a resource that each of the slaves has.
func leastOf(slaves []*client.Slave, name string) (least int64) {
	for i, slave := range slaves {
		if amount := int64(slave.Resources.Scalar(name)); i == 0 || amount < least {
			least = amount
		}
	}
	return least
}

// member returns what node i of n needs. The first nodes get what cannot be shared evenly.
func (s *shape) member(i, n int) (t core.Task, tasks, cpus int) {
	share := func(total int) int { return (total + n - 1 - i) / n }
	tasks = cmp.Or(share(s.tasks), s.perNode, 1)
	gpus := max(s.gpusPerNode, s.gpusPerTask*tasks)
	if s.gpus > s.gpusPerTask*s.tasks {
		gpus = max(gpus, share(s.gpus))
	}
	cpus = max(s.cpusPerTask, 1)
	if !s.overcommit {
		cpus *= tasks
	}
	cpus = max(cpus, gpus*s.cpusPerGPU, s.leastCPUs)
	memory := cmp.Or(int64(s.memory), int64(gpus)*int64(s.memoryPerGPU), int64(cpus)*int64(s.memoryPerCPU))
	for name, amount := range map[string]int64{resource.CPUs: int64(cpus), resource.Mem: min(memory, maxMegabytes), resource.GPUs: int64(gpus),
		resource.Disk: int64(s.disk)} {
		if amount > 0 {
			jobclient.SetAmount(&t, name, resource.Units(amount))
		}
	}
	t.Constraints = slices.Clone(s.constraints)
	return t, tasks, cpus
}

// holdersOf returns the slaves that could hold a task if they were empty.
func holdersOf(slaves []client.Slave, t *core.Task) (found []*client.Slave) {
	for i := range slaves {
		if jobclient.Room(slaves[i:i+1], t) > 0 {
			found = append(found, &slaves[i])
		}
	}
	return found
}

// defaultMemory is the least memory that any of the job's possible slaves has for each cpu, so that the
// job's cpus alone decide where it fits.
func (s *shape) defaultMemory(slaves []client.Slave) (mb int) {
	for _, slave := range holdersOf(slaves, &core.Task{Constraints: s.constraints}) {
		if cpus := slave.Resources.Scalar(resource.CPUs); cpus >= 1 {
			if each := int(slave.Resources.Scalar(resource.Mem) / cpus); each > 0 && (mb == 0 || each < mb) {
				mb = each
			}
		}
	}
	return cmp.Or(mb, fallbackMemory)
}
