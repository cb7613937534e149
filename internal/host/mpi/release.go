package mpi

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// A runtime has what differs between the launchers of Open MPI: ORTE up to 4, and PRRTE from 5 on.
type runtime struct {
	// options make mpirun start its daemons through agentScript.
	options []string
	// devices begins the names of the variables that choose the daemons' network device.
	devices string
}

// runtimeOf reads the output of mpirun --version.
func runtimeOf(version string) (runtime, error) {
	m := regexp.MustCompile(`\((?:Open MPI|OpenRTE)\) (\d+)\.`).FindStringSubmatch(version)
	if m == nil {
		first, _, _ := strings.Cut(strings.TrimSpace(version), "\n")
		return runtime{}, fmt.Errorf("mpirun --version says %.80q (allowed: Open MPI; MPICH and those built on it, such as Intel MPI, are not supported)", first)
	}
	if major, _ := strconv.Atoi(m[1]); major < 5 {
		return runtime{devices: "OMPI_MCA_oob_tcp_if_", options: []string{"--mca", "plm", "rsh", "--mca", "plm_rsh_agent", "sh agent",
			"--mca", "plm_rsh_no_tree_spawn", "1", "--mca", "if_base_do_not_resolve", "1"}}, nil
	}
	return runtime{devices: "PRTE_MCA_prte_if_", options: []string{"--prtemca", "plm", "ssh", "--prtemca", "plm_ssh_agent", "sh agent",
		"--prtemca", "plm_ssh_no_tree_spawn", "1", "--prtemca", "prte_do_not_resolve", "1"}}, nil
}
