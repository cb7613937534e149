package slurm

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/resource"
)

var sinfoOptions = newOptions(`all,a clusters|cluster,M= exact,e format,o= Format,O= hide list-reasons,R local long,l noconvert Node,N nodes,n= noheader,h partition,p= responding,r
	sort,S= states,t= summarize,s verbose,v`, "federation", "dead,d iterate,i= json reservation,T yaml")

// A nodeGroup is the slaves of a partition that share a line. Its first slave stands for all.
type nodeGroup struct {
	partition string
	isDefault bool
	slaves    []*client.Slave
}

// groupsOf returns the partitions.
func groupsOf(slaves []client.Slave) (groups []*nodeGroup) {
	for i, name := range partitionsOf(slaves) {
		g := &nodeGroup{partition: name, isDefault: i == 0}
		for k := range slaves {
			if g.isDefault || slices.Contains(partitionsOfSlave(&slaves[k]), name) {
				g.slaves = append(g.slaves, &slaves[k])
			}
		}
		groups = append(groups, g)
	}
	return groups
}

func sortHosts(hosts []string) {
	slices.SortFunc(hosts, func(a, b string) int {
		return cmp.Or(cmp.Compare(strings.TrimRight(a, "0123456789"), strings.TrimRight(b, "0123456789")), len(a)-len(b), cmp.Compare(a, b))
	})
}

func (g *nodeGroup) nodeList() string {
	var hosts []string
	for _, s := range g.slaves {
		hosts = append(hosts, s.Hostname)
	}
	sortHosts(hosts)
	return compressHosts(hosts)
}

func (g *nodeGroup) first() *client.Slave {
	if len(g.slaves) == 0 {
		return &client.Slave{}
	}
	return g.slaves[0]
}

func (g *nodeGroup) state() state {
	s := g.first()
	switch used := s.Used.Scalar(resource.CPUs); {
	case len(g.slaves) == 0:
		return state{"n/a", "n/a"}
	case jobclient.RuledOut(*s):
		return state{"drained~", "drain~"}
	case s.State == jobclient.StateOnDemand:
		return state{"idle~", "idle~"} // as Slurm shows a node that is powered down
	case s.State == "unreachable":
		return state{"down", "down"}
	case s.State != "connected":
		return state{"unknown", "unk"}
	case (s.Draining || s.Deactivated) && used > 0:
		return state{"draining", "drng"}
	case s.Draining || s.Drained || s.Deactivated:
		return state{"drained", "drain"}
	case used == 0:
		return state{"idle", "idle"}
	case used < s.Resources.Scalar(resource.CPUs):
		return state{"mixed", "mix"}
	}
	return state{"allocated", "alloc"}
}

func available(s *client.Slave) bool {
	if s.State == jobclient.StateOnDemand {
		return !s.Deactivated
	}
	return s.State == "connected" && !s.Draining && !s.Drained && !s.Deactivated
}

// reason says why the slaves take no jobs.
func (g *nodeGroup) reason() string {
	switch s := g.first(); {
	case len(g.slaves) == 0 || available(s):
		return "none"
	case jobclient.RuledOut(*s):
		return "Limit of its pool"
	case s.State != "connected":
		return "Not responding"
	case s.Draining || s.Drained:
		return "meros drain"
	}
	return "meros deactivate"
}

// cpus and nodes count what is allocated, idle, neither, and in all.
func (g *nodeGroup) cpus() (n [4]int) {
	for _, s := range g.slaves {
		total := int(s.Resources.Scalar(resource.CPUs))
		used := min(int(math.Ceil(s.Used.Scalar(resource.CPUs))), total)
		if n[0], n[3] = n[0]+used, n[3]+total; available(s) {
			n[1] += total - used
		}
	}
	n[2] = n[3] - n[0] - n[1]
	return n
}

func (g *nodeGroup) nodes() (n [4]int) {
	for _, s := range g.slaves {
		switch {
		case s.Used.Scalar(resource.CPUs) > 0:
			n[0]++
		case available(s):
			n[1]++
		default:
			n[2]++
		}
	}
	n[3] = len(g.slaves)
	return n
}

func slashed(counts [4]int, n int) string { return strings.Join(texts(counts[:n]), "/") }

func (g *nodeGroup) amount(name string) string {
	return strconv.Itoa(int(g.first().Resources.Scalar(name)))
}

func (g *nodeGroup) gres() string {
	count, gpuType := g.amount(resource.GPUs), gpuTypeOf(g.first())
	switch {
	case count == "0":
		return "(null)"
	case gpuType != "":
		return "gpu:" + gpuType + ":" + count
	}
	return "gpu:" + count
}

func (g *nodeGroup) features() string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(g.first().Attributes)) {
		if isRepeat := strings.Contains(name, "/"); name != partitionAttribute && !isRepeat {
			all = append(all, fmt.Sprintf("%s=%v", name, g.first().Attributes[name]))
		}
	}
	return orNull(strings.Join(all, ","))
}

// summingLetters are the columns that describe a whole group. Slaves share a line if all others agree.
const summingLetters = "NDFAC"

var sinfoColumns = []column[*nodeGroup]{
	{"P", "Partition", "PARTITION", 0, func(g *nodeGroup) string { return g.partition + map[bool]string{true: "*"}[g.isDefault] }},
	{"R", "PartitionName", "PARTITION", 0, func(g *nodeGroup) string { return g.partition }},
	{"N", "NodeList", "NODELIST", 0, (*nodeGroup).nodeList},
	{"D", "Nodes", "NODES", 0, func(g *nodeGroup) string { return strconv.Itoa(len(g.slaves)) }},
	{"F", "NodeAIOT", "NODES(A/I/O/T)", 0, func(g *nodeGroup) string { return slashed(g.nodes(), 4) }},
	{"A", "NodeAI", "NODES(A/I)", 0, func(g *nodeGroup) string { return slashed(g.nodes(), 2) }},
	{"C", "CPUsState", "CPUS(A/I/O/T)", 0, func(g *nodeGroup) string { return slashed(g.cpus(), 4) }},
	{"n", "NodeHost", "HOSTNAMES", 0, func(g *nodeGroup) string { return g.first().Hostname }},
	{"t", "StateCompact", "STATE", 0, func(g *nodeGroup) string { return g.state().short }},
	{"T", "StateLong", "STATE", 0, func(g *nodeGroup) string { return g.state().long }},
	{"c", "CPUs", "CPUS", 0, func(g *nodeGroup) string { return g.amount(resource.CPUs) }},
	{"m", "Memory", "MEMORY", 0, func(g *nodeGroup) string { return g.amount(resource.Mem) }},
	{"d", "Disk", "TMP_DISK", 0, func(g *nodeGroup) string { return g.amount(resource.Disk) }},
	{"G", "Gres", "GRES", 0, (*nodeGroup).gres},
	{"f", "Features", "AVAIL_FEATURES", 0, (*nodeGroup).features},
	{"b", "features_act", "ACTIVE_FEATURES", 0, (*nodeGroup).features},
	{"a", "Available", "AVAIL", 0, constant[*nodeGroup]("up")},
	{"l", "Time", "TIMELIMIT", 0, constant[*nodeGroup]("infinite")},
	{"L", "DefaultTime", "DEFAULTTIME", 0, constant[*nodeGroup]("n/a")},
	{"p", "PriorityTier", "PRIO_TIER", 0, constant[*nodeGroup]("1")},
	{"E", "Reason", "REASON", 0, (*nodeGroup).reason},
	{"u", "User", "USER", 0, constant[*nodeGroup]("Unknown")},
	{"H", "TimeStamp", "TIMESTAMP", 0, func(g *nodeGroup) string { return dateOr(g.first().Since, "Unknown") }},
	{"V", "Cluster", "CLUSTER", 0, constant[*nodeGroup](clusterName)},
}

func sinfo(c *call) error {
	r, format := &reader{options: c.options}, cmp.Or(os.Getenv("SINFO_FORMAT"), "%#P %.5a %.10l %.6D %.6t %N")
	switch {
	case r.has("list-reasons") && r.has("long"):
		format = "%20E %12u %19H %6t %N"
	case r.has("list-reasons"):
		format = "%20E %9u %19H %N"
	case r.has("summarize"):
		format = "%#P %.5a %.10l %.16F %N"
	case r.has("Node") && r.has("long"):
		format = "%#N %.6D %#P %.11T %.4c %.6m %.8d %f"
	case r.has("Node"):
		format = "%#N  %.6D %.9P %6t"
	case r.has("long"):
		format = "%#P %.5a %.10l %.6D %.11T %N"
	}
	hosts, partitions, wanted := read(r, "nodes", expandHosts), r.list("partition"), splitList(strings.ToLower(r.last("states")))
	cells, err := readFormat(c, sinfoColumns, format)
	if err = cmp.Or(err, r.err); err != nil {
		return err
	}
	return c.connect(queryWait, func() error {
		slaves, err := c.slaves()
		if err != nil {
			return err
		}
		var lines []*nodeGroup
		byKey := map[string]*nodeGroup{}
		for _, p := range groupsOf(slaves) {
			if len(partitions) > 0 && !slices.Contains(partitions, p.partition) {
				continue
			}
			if len(p.slaves) == 0 && !r.has("Node") && !r.has("list-reasons") {
				lines = append(lines, p)
			}
			for _, s := range p.slaves {
				one, key := &nodeGroup{p.partition, p.isDefault, []*client.Slave{s}}, ""
				if len(hosts) > 0 && !slices.Contains(hosts, s.Hostname) || r.has("responding") && s.State != "connected" ||
					r.has("list-reasons") && available(s) ||
					len(wanted) > 0 && !slices.Contains(wanted, one.state().long) && !slices.Contains(wanted, one.state().short) {
					continue
				}
				for _, k := range cells {
					if !strings.Contains(summingLetters, k.letter) {
						key += k.value(one) + "\x00"
					}
				}
				if r.has("Node") {
					key += p.partition + string(s.ID) + s.Hostname
				}
				if line := byKey[key]; line == nil {
					lines, byKey[key] = append(lines, one), one
				} else if !slices.Contains(line.slaves, s) {
					line.slaves = append(line.slaves, s)
				}
			}
		}
		order := r.last("sort")
		if r.has("Node") {
			order = cmp.Or(order, "N")
		}
		if err := sortBy(lines, order, sinfoColumns); err != nil {
			return err
		}
		printTable(c, cells, lines)
		return nil
	})
}
