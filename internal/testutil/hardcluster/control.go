//go:build linux

package hardcluster

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"
)

const statusTrailer = "Exit-Status"

func controlSocket(dir string) string { return filepath.Join(dir, "control") }

// A command is one subcommand of DIR/lab.
type command struct {
	name, arguments, about string
	run                    func(*Cluster, *request) error // nil for those that the client runs itself
}

func commands() []command {
	return []command{
		{"as", "USER[@HOST] COMMAND...", "run a command with a user's login; a new name starts with none", nil},
		{"on", "HOST COMMAND...", "run a command on a host, in its home directory", nil},
		{"status", "", "show the nodes, the faults and the load", (*Cluster).status},
		{"check", "[FLAGS]", "say whether confirmed work or data was lost, or stands still unlisted; exit with 1 if so, with 3 if unknown", (*Cluster).check},
		{"kill", "HOSTS", "send the node SIGKILL; its tasks go on", eachHost(kill)},
		{"stop", "HOSTS", "send the node SIGTERM, and wait for it", eachHost(stop)},
		{"power-off", "HOSTS", "kill the node and its tasks, and change the boot ID", eachHost(powerOff)},
		{"wipe", "HOSTS", "power off, and empty the home directory", eachHost(wipe)},
		{"start", "[FLAGS] HOSTS [ARGUMENTS]", "start the node with further arguments, or a spare host's with a whole command", (*Cluster).start},
		{"restart", "[FLAGS] HOSTS [ARGUMENTS]", "stop and start", (*Cluster).restart},
		{"pause", "HOSTS", "send the node SIGSTOP", eachHost(pause)},
		{"resume", "HOSTS", "send the node SIGCONT", eachHost(resume)},
		{"cut", "HOSTS [HOSTS]", "drop all packets between them and the second group, by default all others", (*Cluster).cut},
		{"slow", "[FLAGS] HOSTS", "give their links a -delay, a -rate and a -buffer", (*Cluster).slow},
		{"heal", "[HOSTS]", "undo cut and slow, by default everywhere", (*Cluster).heal},
		{"load", "INTERVAL", "set the time between two pieces of work; 0 stops the load", (*Cluster).changeLoad},
		{"help", "", "print these instructions; COMMAND -h lists a command's flags", (*Cluster).help},
		{"down", "", "remove the cluster", (*Cluster).remove},
	}
}

// A call is what the client sends.
type call struct {
	Args []string
	Dir  string // the client's working directory
}

// A request is one run of a command.
type request struct {
	call
	ctx   context.Context
	flags *flag.FlagSet
	out   io.Writer
}

// An exitStatus ends a command that has already said why.
type exitStatus int

func (s exitStatus) Error() string { return "exit status " + strconv.Itoa(int(s)) }

const statusUsage exitStatus = 2

type usageError struct{ error }

func usageErrorf(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// parse parses the flags, and checks the number of the other arguments.
func (r *request) parse(least, most int) error {
	if err := r.flags.Parse(r.Args[1:]); errors.Is(err, flag.ErrHelp) {
		return exitStatus(0)
	} else if err != nil {
		return statusUsage
	}
	if r.flags.NArg() < least || r.flags.NArg() > most {
		r.flags.Usage()
		return statusUsage
	}
	return nil
}

func (c *Cluster) serve() error {
	ln, err := net.Listen("unix", controlSocket(c.claim.Dir))
	if err != nil {
		return err
	}
	if err := os.Chmod(controlSocket(c.claim.Dir), 0o600); err != nil {
		return errors.Join(err, ln.Close())
	}
	c.control = &http.Server{Handler: http.HandlerFunc(c.handle), ReadHeaderTimeout: time.Minute}
	go c.control.Serve(ln)
	return nil
}

func (c *Cluster) handle(w http.ResponseWriter, r *http.Request) {
	var sent call
	if err := json.NewDecoder(r.Body).Decode(&sent); err != nil || len(sent.Args) == 0 {
		http.Error(w, "expected a command", http.StatusBadRequest)
		return
	}
	w.Header().Set("Trailer", statusTrailer)
	err := c.execute(&request{call: sent, ctx: r.Context(), out: flushing{w}})
	var status exitStatus
	if err != nil && !errors.As(err, &status) {
		fmt.Fprintln(w, "lab:", err)
		status = 1
		if errors.As(err, new(usageError)) {
			status = statusUsage
		}
	}
	w.Header().Set(statusTrailer, strconv.Itoa(int(status)))
}

func (c *Cluster) execute(r *request) error {
	all := commands()
	i := slices.IndexFunc(all, func(cmd command) bool { return cmd.name == r.Args[0] && cmd.run != nil })
	if i < 0 {
		return usageErrorf("unknown command %q; help lists them", r.Args[0])
	}
	cmd := all[i]
	r.flags = flag.NewFlagSet(cmd.name, flag.ContinueOnError)
	r.flags.SetOutput(r.out)
	r.flags.Usage = func() {
		fmt.Fprintf(r.out, "usage: lab %s %s\n%s\n", cmd.name, cmd.arguments, cmd.about)
		r.flags.PrintDefaults()
	}
	return cmd.run(c, r)
}

// flushing sends each write to the client at once.
type flushing struct{ http.ResponseWriter }

func (f flushing) Write(p []byte) (int, error) {
	n, err := f.ResponseWriter.Write(p)
	if err == nil {
		err = http.NewResponseController(f.ResponseWriter).Flush()
	}
	return n, err
}

func (c *Cluster) changeLoad(r *request) error {
	if err := r.parse(1, 1); err != nil {
		return err
	}
	every, err := time.ParseDuration(r.flags.Arg(0))
	if err != nil || every < 0 {
		return usageErrorf("interval: is %q (allowed: 0, or a duration such as 500ms)", r.flags.Arg(0))
	}
	c.setLoad(every)
	return nil
}

// remove never answers in full. Close ends the connection when everything is gone.
func (c *Cluster) remove(r *request) error {
	if err := r.parse(0, 0); err != nil {
		return err
	}
	fmt.Fprintln(r.out, "removing", c.claim.Dir)
	c.downOnce.Do(func() { close(c.down) })
	<-r.ctx.Done()
	return nil
}
