//go:build integration

package containers

import (
	"os"
	"os/exec"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
)

// commandSlave is `meros slave` as process 1, in the StatefulSet's cluster.
func commandSlave(p *platform, name string) service {
	p.writeFile(p.path("volumes", name, "token"), readFile(p.t, p.path("volumes/replica-0/worker.token")))
	const command = "slave --work-dir /data/slave --listen :5051 --advertise worker:5051 --join-token file:///data/token --hostname "
	return service{Hostname: "worker", Command: strings.Fields(command + name), ReadOnly: true, CPUs: 0.5, MemLimit: "1024m",
		Volumes: []string{name + ":/data"}}
}

// runLarge runs a task that fits on a commandSlave, and on no replica.
func runLarge(p *platform, script string) *exec.Cmd {
	const pki = "/data/node/master/pki/"
	return p.runc("exec", p.running["replica-0"].id, "timeout", "80", "/meros", "run", "--master=replica-0.peers:5050", "--tls-ca="+pki+"ca.pem",
		"--tls-cert="+pki+"identity.pem", "--tls-key="+pki+"identity.pem", "--cpus=1", "--mem=260", "--", "sh", "-c", script)
}

func awaitSlave(p *platform, master *client.Client, name string) (found client.Slave) {
	testenv.Eventually(p.t, name+" is connected", func() bool {
		p.requireRunning()
		found, _ = master.FindSlave(p.t.Context(), name)
		return found.State == "connected"
	})
	return found
}

// checkOrdinarySlave stops a slave that has a task, and starts it again with a lower limit.
func checkOrdinarySlave(p *platform, master *client.Client) {
	t := p.t
	worker := commandSlave(p, "ordinary")
	p.start(worker, p.meros)
	requireSize(t, awaitSlave(p, master, "ordinary"), 1, 512)
	run := p.claim.MustStart(t, "run", harness.Local, runLarge(p, "touch /data/started; exec sleep 1000"))
	testenv.Eventually(t, "the task has started", func() bool {
		_, err := os.Stat(p.path("volumes/ordinary/started"))
		return err == nil
	})
	p.stop("worker")
	require.False(t, run.Wait().Success())
	require.Contains(t, readFile(t, p.path("run.log")), "its node was stopped")

	worker.MemLimit = "512m"
	p.start(worker, p.meros)
	awaitProblem(t, master, "slave-oversized", "mem:256")
	requireSize(t, awaitSlave(p, master, "ordinary"), 1, 512)
	p.stop("worker")
}

// checkPrivilegedSlave checks that tasks are confined within the container's limits.
func checkPrivilegedSlave(p *platform, master *client.Client) {
	worker := commandSlave(p, "privileged")
	worker.Privileged = true
	p.start(worker, p.meros)
	slave := awaitSlave(p, master, "privileged")
	requireSize(p.t, slave, 1, 512)
	require.NotContains(p.t, slave.Lacks, "namespaces")
	out, err := runLarge(p, "id -u; exec dd if=/dev/zero of=/dev/null bs=300M count=1").CombinedOutput()
	require.Error(p.t, err)
	require.Contains(p.t, string(out), "65534\n")
	require.Contains(p.t, string(out), "memory limit of 260.0 MiB exceeded")
	p.stop("worker")
}
