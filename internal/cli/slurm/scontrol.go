package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/user"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/resource"
)

var scontrolOptions = newOptions("all,a clusters|cluster,M= details,d hide local oneliner,o quiet,Q verbose,v", "federation sibling", "json uid,u= yaml")

const scontrolOperands = "show job|node|partition|hostnames|hostlist|config [NAME] | hold|release|requeue|requeuehold JOB... | " +
	"update JobId=JOB TimeLimit=TIME|Priority=N|Nice=N | ping"

func scontrol(c *call) error {
	verb, args := "", c.args
	if len(args) > 0 {
		verb, args = strings.ToLower(args[0]), args[1:]
	}
	switch verb {
	case "show":
		return c.show(args)
	case "update":
		return c.update(args)
	case "ping":
		return c.connect(queryWait, func() error {
			masters, err := c.master.Masters(c.ctx)
			if i := slices.IndexFunc(masters, func(m client.Master) bool { return m.Leader }); i >= 0 {
				cmdutil.PrintLine(c.out, "Slurmctld(primary) at %s is UP", masters[i].Address)
				return nil
			}
			return cmp.Or(err, client.ErrNoLeader)
		})
	case "hold", "uhold", "release", "requeue", "requeuehold":
		for i, arg := range args {
			if key, id, found := strings.Cut(strings.ToLower(arg), "="); found && (key == "jobid" || key == "job") {
				args[i] = id
			}
		}
		refs, err := parseRefs(args)
		if err != nil || len(refs) == 0 {
			return cmp.Or(err, fmt.Errorf("%s needs a job id", verb))
		}
		var own []ref
		if verb == "requeue" {
			own = refs
		}
		return c.connectFor(own, changeWait, func() error {
			return c.forEach(refs, false, func(id string) error { return c.control(verb, id) })
		})
	}
	return fmt.Errorf("invalid keyword %.80q (allowed: %s)", verb, scontrolOperands)
}

func (c *call) control(verb, id string) error {
	switch verb {
	case "hold", "uhold":
		return c.jobs.Hold(c.ctx, id)
	case "release":
		return c.jobs.Release(c.ctx, id)
	}
	j, err := c.jobs.Get(c.ctx, id)
	if err != nil {
		return err
	}
	if j.Labels[labelRequeue] == "no" {
		return fmt.Errorf("job %s was submitted with --no-requeue", id)
	}
	if verb == "requeuehold" {
		if err := c.jobs.Hold(c.ctx, id); err != nil {
			return err
		}
	}
	if j.State.Ended() {
		return c.jobs.Retry(c.ctx, id)
	}
	return c.jobs.Requeue(c.ctx, id)
}

func (c *call) update(args []string) error {
	r := &reader{options: options{}}
	for i := 0; i < len(args); i++ {
		key, value, joined := strings.Cut(args[i], "=")
		if !joined && i+1 < len(args) { // as in "update job 7"
			i++
			value = args[i]
		}
		name := map[string]string{"job": "job", "jobid": "job", "timelimit": "timelimit", "time": "timelimit", "priority": "priority", "nice": "nice"}[strings.ToLower(key)]
		if name == "" {
			return fmt.Errorf("update of %.80q is not supported on Meros (allowed: JobId, with TimeLimit, Priority or Nice)", key)
		}
		r.options[name] = append(r.options[name], value)
	}
	var u job.Update
	if r.has("timelimit") {
		u.Timeout = new(job.Duration(read(r, "timelimit", parseLimit)))
	}
	holds := r.has("priority") && read(r, "priority", between(0, core.MaxPriority)) == 0 // as in Slurm
	if r.has("priority") && !holds || r.has("nice") {
		u.Priority = new(readPriority(r))
	}
	if r.err != nil {
		return errors.New(strings.TrimPrefix(r.err.Error(), "--")) // these are no options
	}
	refs, err := parseRefs(r.options["job"])
	if err != nil || len(refs) == 0 || u == (job.Update{}) && !holds {
		return cmp.Or(err, errors.New("update needs JobId, with TimeLimit, Priority or Nice"))
	}
	return c.connect(changeWait, func() error {
		return c.forEach(refs, false, func(id string) (err error) {
			if holds {
				err = c.jobs.Hold(c.ctx, id)
			}
			if err == nil && u != (job.Update{}) {
				err = c.jobs.Update(c.ctx, id, u)
			}
			if err == nil && u.Timeout != nil {
				c.warnOfRunningMembers(id)
			}
			return err
		})
	})
}

// warnOfRunningMembers follows a new time limit, which does not apply to running attempts.
func (c *call) warnOfRunningMembers(id string) {
	j, err := c.jobs.Get(c.ctx, id)
	if warning := jobclient.TimeLimitWarning(j); err == nil && warning != "" {
		c.warn("job %d: %s", j.Number, warning)
	}
}

func (c *call) show(args []string) error {
	entity, name := "", ""
	if len(args) > 0 {
		entity, name, _ = strings.Cut(args[0], "=")
		name = cmp.Or(name, strings.Join(args[1:], ","))
	}
	switch entity = strings.TrimSuffix(strings.ToLower(entity), "s"); entity {
	case "job", "jobid":
		return c.showJobs(name)
	case "node", "nodename", "partition", "partitionname", "part":
		return c.connect(queryWait, func() error { return c.showSlaves(entity[0] == 'n', name) })
	case "hostname", "hostlist", "hostlistsorted":
		hosts, err := expandHosts(cmp.Or(name, os.Getenv("SLURM_JOB_NODELIST")))
		switch {
		case err != nil:
			return fmt.Errorf("host list %.80q: %w", name, err)
		case len(hosts) == 0:
			return errors.New("the host list is empty, and so is SLURM_JOB_NODELIST")
		case entity == "hostname":
			return cmdutil.PrintLines(c.out, strings.Join(hosts, "\n"))
		case entity == "hostlistsorted":
			sortHosts(hosts)
		}
		return cmdutil.PrintLines(c.out, compressHosts(hosts))
	case "config", "conf":
		fmt.Fprintln(c.out, "Configuration data as of", dateOr(c.now, ""))
		for _, setting := range [][2]any{{"ClusterName", clusterName}, {"KillWait", fmt.Sprint(stopGrace.Seconds(), " sec")},
			{"MaxArraySize", core.MaxArray}, {"MinJobAge", fmt.Sprint(minJobAge.Seconds(), " sec")}, {"MpiDefault", "none"},
			{"SchedulerTimeSlice", "2 sec"}, // Toil polls at this interval
			{"SLURM_VERSION", version}} {
			fmt.Fprintf(c.out, "%-23s = %v\n", setting[0], setting[1])
		}
		return nil
	}
	return fmt.Errorf("show %.80q: is not supported on Meros (allowed: job, node, partition, hostnames, hostlist and config)", entity)
}

// printRecord prints lines of Key=Value as scontrol does.
func (c *call) printRecord(lines ...string) {
	separator, end := "\n   ", "\n\n"
	if c.options.has("oneliner") {
		separator, end = " ", "\n"
	}
	for i := range lines {
		lines[i] = plain(lines[i])
	}
	c.out.WriteString(strings.Join(slices.DeleteFunc(lines, func(line string) bool { return line == "" }), separator) + end)
}

func (c *call) showJobs(ids string) error {
	refs, err := parseRefs([]string{ids})
	if err != nil {
		return err
	}
	return c.connectFor(refs, queryWait, func() error {
		rows, err := c.recentRows(selection{refs: refs})
		if err == nil && len(rows) == 0 && len(refs) > 0 {
			err = errNoJob
		} else if err == nil && len(rows) == 0 {
			fmt.Fprintln(c.out, "No jobs in the system")
		}
		for _, r := range rows {
			c.printRecord(r.record()...)
		}
		return err
	})
}

func (r *row) record() []string {
	optional := func(key, value string) string {
		if value == "" {
			return ""
		}
		return key + "=" + value
	}
	array, owner := "", r.user()
	if r.arrayNumber != 0 {
		array = fmt.Sprintf(" ArrayJobId=%d ArrayTaskId=%s", r.arrayNumber, r.index())
	}
	if r.atOnce > 0 {
		array += fmt.Sprint(" ArrayTaskThrottle=", r.atOnce)
	}
	if u, err := user.Lookup(owner); err == nil {
		owner += "(" + u.Uid + ")"
	}
	date := func(t time.Time) string { return dateOr(t, "Unknown") }
	return []string{
		"JobId=" + r.number() + array + " JobName=" + r.name(),
		"UserId=" + owner,
		"Priority=" + r.priority() + " Account=" + orNull(r.Labels.Account) + " QOS=normal",
		"JobState=" + r.state().long + " Reason=" + r.reason() + " Dependency=" + r.dependency(),
		"Restarts=" + r.restarts() + " BatchFlag=1 ExitCode=" + r.exitCode(),
		"RunTime=" + longTime(r.elapsed()) + " TimeLimit=" + r.limit(longTime, 0),
		"SubmitTime=" + date(r.Submitted),
		"StartTime=" + date(r.start()) + " EndTime=" + date(r.end()),
		"Partition=" + r.partition(),
		"NodeList=" + r.nodeList(),
		optional("BatchHost", strings.Join(r.Hosts[:min(len(r.Hosts), 1)], "")),
		"NumNodes=" + r.nodes() + " NumCPUs=" + r.cpus() + " NumTasks=" + r.tasks(),
		"TRES=" + r.tres(),
		"MinMemoryNode=" + r.memory(),
		"Command=" + r.command(),
		"WorkDir=" + r.directory(),
		optional("Comment", r.Labels.Comment),
		optional("SystemComment", strings.ReplaceAll(r.failure(), "=", ":")), // tools split at each equals sign
		"StdErr=" + r.stderr(),
		"StdOut=" + r.stdout(),
		"MerosId=" + r.ID,
	}
}

func (c *call) showSlaves(nodes bool, name string) error {
	slaves, err := c.slaves()
	if err != nil {
		return err
	}
	wanted, err := expandHosts(name)
	if err != nil {
		return fmt.Errorf("name %.80q: %w", name, err)
	}
	shown, seen := 0, map[string]bool{}
	for _, g := range groupsOf(slaves) {
		if !nodes && (name == "" || name == g.partition) {
			shown++
			c.printRecord("PartitionName="+g.partition, "Default="+map[bool]string{true: "YES", false: "NO"}[g.isDefault],
				"DefaultTime=NONE MaxTime=UNLIMITED", "Nodes="+g.nodeList(),
				fmt.Sprintf("State=UP TotalCPUs=%d TotalNodes=%d", g.cpus()[3], len(g.slaves)))
		}
		for _, s := range g.slaves {
			if nodes && !seen[string(s.ID)+s.Hostname] && (name == "" || slices.Contains(wanted, s.Hostname)) {
				shown, seen[string(s.ID)+s.Hostname] = shown+1, true
				one := &nodeGroup{slaves: []*client.Slave{s}}
				partitions := partitionsOfSlave(s)
				if !slices.Contains(partitions, g.partition) { // the default one, which comes first and has every slave
					partitions = append([]string{g.partition}, partitions...)
				}
				c.printRecord("NodeName="+s.Hostname, fmt.Sprintf("CPUAlloc=%d CPUTot=%d", one.cpus()[0], one.cpus()[3]),
					"AvailableFeatures="+one.features(), "Gres="+one.gres(), "NodeHostName="+s.Hostname,
					"RealMemory="+one.amount(resource.Mem)+fmt.Sprintf(" AllocMem=%.0f", s.Used.Scalar(resource.Mem)),
					"State="+strings.ToUpper(one.state().long), "Partitions="+strings.Join(partitions, ","))
			}
		}
	}
	if shown == 0 && name != "" {
		return fmt.Errorf("%.80q is not found; sinfo lists the nodes and partitions", name)
	}
	return nil
}
