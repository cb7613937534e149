//go:build linux

package hardcluster

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"text/tabwriter"

	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/internal/testutil/delayline"
)

const readyLine = "The cluster is ready."

const aboutFiles = `
Each host has its own network, name and boot ID, and the name HOST.lab. All share this machine's
file system, so keep their files in the directories below. A command on a host has the variables
LAB, NODE, IP, HOME, WORK_DIR and CGROUP_ROOT. LAB is %s.

  $LAB/HOST	the host's home, which wipe empties; its node's directory is work
  $LAB/logs/HOST.log	the node's output
  $LAB/files	the file store with -shared-files; otherwise each master has copies in work/files
  $LAB/etc/hosts	every host's /etc/hosts; append to it to add names
  $LAB/confirmed	the work that the cluster has confirmed
  $LAB/database.journal	the counts that the database has confirmed

HOSTS are separated by commas, and "leader" stands for the leading master. Nothing restarts a node.

`

// describe prints how to use the cluster.
func (c *Cluster) describe(out io.Writer) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer w.Flush()
	fmt.Fprintf(w, "\n%s Below, lab stands for\n\n  %s\n\n", readyLine, shellword.Join(c.path(clientName)))
	for _, h := range c.hosts {
		fmt.Fprintf(w, "  %s\t%s\t%s\n", h.name, h.ip(), h.about)
	}
	fmt.Fprintf(w, "\n  lab as %s meros status\tthe operator, who is also an admin\n", operator)
	for _, tenant := range c.tenants {
		fmt.Fprintf(w, "  lab as %s meros get\ta tenant with %s\n", tenant[0], tenant[1])
	}
	fmt.Fprintf(w, aboutFiles, c.claim.Dir)
	for _, cmd := range commands() {
		fmt.Fprintf(w, "  lab %s %s\t%s\n", cmd.name, cmd.arguments, cmd.about)
	}
	fmt.Fprintf(w, "\nFor example:\n\n  lab slow -delay 300ms -rate 5M -buffer 1M %s\n", c.hosts[3].name)
	fmt.Fprintf(w, "  lab on %s sh -c 'ls $WORK_DIR'\n  lab start x1 %s\n", c.hosts[0].name, c.example)
}

func (c *Cluster) help(r *request) error {
	c.describe(r.out)
	return nil
}

func (h *host) state() string {
	switch {
	case h.node == nil:
		return "no node"
	case !h.running():
		return fmt.Sprintf("down (%v)", h.node.Wait())
	case h.paused:
		return fmt.Sprintf("paused, pid %d", h.node.Pid())
	}
	return fmt.Sprintf("running, pid %d", h.node.Pid())
}

func (c *Cluster) status(r *request) error {
	if err := r.parse(0, 0); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w := tabwriter.NewWriter(r.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "HOST\tADDRESS\tNODE\tPROGRAM\tLINK")
	for _, h := range c.hosts {
		program, link := "-", "-"
		if len(h.command) > 0 {
			file, _ := os.Readlink(h.system("bin", h.command[0]))
			program = filepath.Base(cmp.Or(file, h.command[0]))
		}
		if h.link != (delayline.Link{}) {
			link = h.link.String()
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", h.name, h.ip(), h.state(), program, link)
	}
	fmt.Fprintln(w)
	for _, h := range c.hosts {
		if len(h.command) > 0 {
			fmt.Fprintf(w, "%s starts with: %s\n", h.name, shellword.Join(h.command...))
		}
	}
	fmt.Fprintln(w)
	for _, cut := range c.cuts {
		fmt.Fprintln(w, cut)
	}
	confirmed := len(c.ledger.all())
	c.load.mu.Lock()
	defer c.load.mu.Unlock()
	pace := "off"
	if c.load.every > 0 {
		pace = fmt.Sprint("every ", c.load.every)
	}
	fmt.Fprintf(w, "load: %s; %d confirmed, %d not confirmed\n", pace, confirmed, c.load.failures)
	if c.load.failures > 0 {
		fmt.Fprintln(w, "its last error:", c.load.lastError)
	}
	return w.Flush()
}
