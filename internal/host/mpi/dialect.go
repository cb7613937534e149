package mpi

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
)

// A dialect has what differs between the runtimes of Open MPI: ORTE up to 4, and PRRTE from 5 on.
type dialect struct {
	// options make mpirun start its daemons through agentScript.
	options []string
	// devices begins the names of the variables that choose the daemons' network device.
	devices string
	// renames is set if mpirun replaces each name in the hostfile with the one its daemon reports.
	renames bool
	// loopback is set if the daemons can be told to use that device.
	loopback bool
}

var (
	orte = dialect{devices: "OMPI_MCA_oob_tcp_if_", options: []string{"--mca", "plm", "rsh", "--mca", "plm_rsh_agent", "sh agent",
		"--mca", "plm_rsh_no_tree_spawn", "1", "--mca", "if_base_do_not_resolve", "1"}, loopback: true}
	prrte = dialect{devices: "PRTE_MCA_prte_if_", options: []string{"--prtemca", "plm", "ssh", "--prtemca", "plm_ssh_agent", "sh agent",
		"--prtemca", "plm_ssh_no_tree_spawn", "1", "--prtemca", "prte_do_not_resolve", "1"}, renames: true}
)

// dialectOf reads the output of mpirun --version.
func dialectOf(version string) (dialect, error) {
	m := regexp.MustCompile(`\((?:Open MPI|OpenRTE)\) (\d+)\.`).FindStringSubmatch(version)
	if m == nil {
		first, _, _ := strings.Cut(strings.TrimSpace(version), "\n")
		return dialect{}, fmt.Errorf("mpirun --version says %.200q (allowed: Open MPI; MPICH and those built on it, such as Intel MPI, are not supported)", first)
	}
	if major, _ := strconv.Atoi(m[1]); major < 5 {
		return orte, nil
	}
	return prrte, nil
}

// canUse reports whether the daemons can be confined to a network device.
func (d dialect) canUse(device string) bool {
	found, err := net.InterfaceByName(device)
	return err == nil && (d.loopback || found.Flags&net.FlagLoopback == 0)
}

// named changes a daemon's command so that it reports the member's name in place of its host's.
// Under PRRTE, ranks whose daemons report one name hang in their first exchange. Only the module for
// Slurm takes a name from the environment, and it needs no Slurm. It adds SLURM_NODEID to the
// daemon's number.
func (d dialect) named(command string, rank int) string {
	if !d.renames {
		return command
	}
	return "export SLURM_JOBID=0 SLURM_NODEID=0 SLURMD_NODENAME=" + hostName(rank) + "; " +
		strings.Replace(command, ` ess "env"`, ` ess "slurm"`, 1)
}

// restoreSlurmVariables returns the shell commands that hide the variables of named from a rank,
// whose libraries would take them for a Slurm job.
func restoreSlurmVariables() (lines []string) {
	for _, name := range []string{"SLURM_JOBID", "SLURM_NODEID", "SLURMD_NODENAME"} {
		if value, ok := os.LookupEnv(name); ok {
			lines = append(lines, "export "+name+"="+quote(value))
		} else {
			lines = append(lines, "unset "+name)
		}
	}
	return lines
}
