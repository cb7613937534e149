//go:build integration

package streams

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

type traits int

const (
	sendsInput      traits = 1 << iota // otherwise it carries output
	watches                            // it gets output only from when it attaches, and never holds the task up
	readsAfterwards                    // nothing arrives before the task has ended
	onTerminal
	speaksMesos
	keepsMuch // it has no --keep-output
	sampled   // it meets every condition also without -all
)

// A way carries a cell's stream from its task to the file out, or from the file in to its task. run
// returns what the client has reported.
type way struct {
	name   string
	traits traits
	run    func(*cell) error
}

func (w *way) has(t traits) bool { return w.traits&t != 0 }

// inJob runs a line in a job of sbatch, and shows the job's messages.
func inJob(line string) string {
	return fmt.Sprintf(`sbatch -Q -W -o log --wrap "%s"; status=$?; cat log >&2; exit $status`, line)
}

const submit = "meros submit --id $NAME $KEEP "

var ways = []*way{
	{"run", sampled, shell("meros run $KEEP -- $TASK >out")},
	{"run -i", sampled, shell("meros run -i $KEEP -- $TASK </dev/null >out")},
	{"run -t", onTerminal, inTerminal("exec meros run -t $KEEP -- $TASK")},
	{"run --count", 0, shell("meros run --count 2 $KEEP -- $TASK >out")},
	{"run --mpi", 0, shell("meros run --mpi --count 2 $KEEP -- $TASK >out")},
	{"srun", keepsMuch, shell("srun $TASK >out")},
	{"srun --pty", keepsMuch | onTerminal, inTerminal("exec srun --pty $TASK")},
	{"srun -n 2", keepsMuch, shell("srun -n 2 $TASK >out")},
	{"srun in a job", 0, shell(inJob("srun $TASK >out"))},
	{"sbatch -o", readsAfterwards, sbatchOutput},
	{"exec", 0, inIdleTask("meros exec -n %s -- $TASK >out")},
	{"attach", watches, attachOutput},
	{"logs", readsAfterwards, shell(submit + "--wait -- $TASK && meros logs $NAME >out")},
	{"logs -f", 0, shell(submit + "-- $TASK && meros logs -f $NAME >out")},
	{"stored logs", readsAfterwards, shell(submit + "--wait --store-logs -- $TASK && meros logs $NAME >out")},
	{"job's files", readsAfterwards, jobFiles},
	{"ATTACH_CONTAINER_OUTPUT", watches | speaksMesos, mesosOutput},
	{"Client.Attach", watches, goAttach},
	{"Client.Exec", 0, goExec},
	{"Client.Output", 0, goOutput},
	{"Controller.Log", 0, controllerLog},

	{"into run -i", sendsInput | sampled, shell("meros run -i -- $TASK <in")},
	{"into srun", sendsInput, shell("srun $TASK <in")},
	{"into srun in a job", sendsInput, shell(inJob("srun $TASK <in"))},
	{"into exec", sendsInput, inIdleTask("meros exec %s -- $TASK <in")},
	{"into attach", sendsInput, attachInput},
	{"ATTACH_CONTAINER_INPUT", sendsInput | speaksMesos, mesosInput},
}

func shell(line string) func(*cell) error {
	return func(x *cell) error { return x.shell(line) }
}

func sbatchOutput(x *cell) error {
	if x.condition.localFails {
		return x.shell(`sbatch -Q -W -o out -e log --wrap "$TASK"; status=$?; cat log >&2; exit $status`)
	}
	return x.shell(`sbatch -Q -W -o file --wrap "$TASK" && cat file >out`)
}

func jobFiles(x *cell) error {
	const job = submit + `--wait --out file -- sh -c "$TASK >file"`
	if x.condition.localFails {
		return x.shell(job + " && meros fetch $NAME out")
	}
	return x.shell(job + " && meros fetch $NAME fetched && cat fetched/file >out")
}

// openTerminal returns both sides of a new terminal.
func openTerminal() (screen, tty *os.File, err error) {
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, nil, err
	}
	screen = os.NewFile(uintptr(fd), "screen")
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err = cmp.Or(err, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)); err == nil {
		tty, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	}
	if err != nil {
		return nil, nil, errors.Join(err, screen.Close())
	}
	return screen, tty, nil
}

// inTerminal runs a line on a terminal that changes no bytes.
func inTerminal(line string) func(*cell) error {
	return toFile(func(x *cell, out io.Writer) error {
		screen, tty, err := openTerminal()
		if err != nil {
			return errors.Join(errSetUp, err)
		}
		defer screen.Close()
		var showing sync.WaitGroup
		defer showing.Wait()
		defer tty.Close()
		if _, err := term.MakeRaw(int(tty.Fd())); err != nil {
			return errors.Join(errSetUp, err)
		}

		showing.Go(func() { _, _ = io.Copy(out, screen) }) // it ends with an error when tty is closed
		cmd := x.command(line)
		cmd.Stdin, cmd.Stdout = tty, tty
		return x.outcome(cmd.Run())
	})
}

// toFile opens the file out for a client in this process.
func toFile(run func(*cell, io.Writer) error) func(*cell) error {
	return func(x *cell) error {
		out, err := os.OpenFile(x.path("out"), os.O_WRONLY, 0)
		if err != nil {
			return errors.Join(errSetUp, err)
		}
		defer out.Close()
		return run(x, out)
	}
}

// start runs the cell's script as a task.
func (x *cell) start() (client.Task, error) {
	return x.startScript("exec sh " + x.path("task"))
}

// startIdle runs a task to execute commands in.
func (x *cell) startIdle() (client.Task, error) { return x.startScript("exec sleep 1000") }

func (x *cell) startScript(script string) (client.Task, error) {
	task, err := x.runTask(x.ctx, x.name, taskSpec{Script: script, Stdin: x.way.has(sendsInput)})
	if err != nil {
		return task, errors.Join(errSetUp, err)
	}
	return task, nil
}

func inIdleTask(format string) func(*cell) error {
	return func(x *cell) error {
		task, err := x.startIdle()
		if err != nil {
			return err
		}
		return x.shell(fmt.Sprintf(format, task.ID))
	}
}

// waitingLine is what a task repeats on standard error until its watcher has attached.
const waitingLine = "waiting\n"

func (x *cell) markAttached() { _ = os.WriteFile(x.path("attached"), nil, 0o644) } // or the cell times out

func attachOutput(x *cell) error {
	task, err := x.start()
	if err != nil {
		return err
	}
	go func() {
		if poll.Until(x.ctx, "it has attached", func() bool { return x.stderr.String() != "" }) == nil {
			x.markAttached()
		}
	}()
	return x.shell(fmt.Sprintf("meros attach -n %s >out", task.ID))
}

// userEnd is what a user sends after a failure, before the end of the input.
const userEnd = "\nthe user's end\n"

// awaitInput waits until a task has read its input. After a failure it first ends that input, which
// works only if it is still open.
func (x *cell) awaitInput(task client.Task, failure error) error {
	err := poll.Until(x.ctx, "the task has ended", func() bool {
		if failure != nil {
			cmd := x.command(fmt.Sprint("meros attach ", task.ID))
			cmd.Stdin, cmd.Stderr = strings.NewReader(userEnd), nil
			_ = cmd.Run() // the slave may still be down
		}
		return x.exists("last")
	})
	if err != nil {
		return errors.Join(errSetUp, err)
	}
	return failure
}

func attachInput(x *cell) error {
	task, err := x.start()
	if err != nil {
		return err
	}
	return x.awaitInput(task, x.shell(fmt.Sprintf("meros attach %s <in", task.ID)))
}

// waitFor copies a session's output, and fails unless its command succeeds.
func waitFor(s *client.Session, out io.Writer) error {
	exit, err := s.Wait(out, io.Discard)
	if err == nil && !exit.Success() {
		return fmt.Errorf("%v", exit)
	}
	return err
}

var goAttach = toFile(func(x *cell, out io.Writer) error {
	task, err := x.start()
	if err != nil {
		return err
	}
	s, err := x.client.Attach(x.ctx, task, isolation.AttachSpec{})
	if err != nil {
		return errors.Join(errSetUp, err)
	}
	x.markAttached()
	return waitFor(s, out)
})

var goExec = toFile(func(x *cell, out io.Writer) error {
	task, err := x.startIdle()
	if err != nil {
		return err
	}
	s, err := x.client.Exec(x.ctx, task, isolation.ExecSpec{Command: offer.Command{Shell: true, Value: "sh " + x.path("task")}})
	if err != nil {
		return errors.Join(errSetUp, err)
	}
	return waitFor(s, out)
})

// following returns options that follow a task's output, and record a loss in lost.
func following(lost *error) client.OutputOptions {
	return client.OutputOptions{Follow: true, Warn: func(err error) {
		if errors.Is(err, client.ErrOutputLost) {
			*lost = err
		}
	}}
}

var goOutput = toFile(func(x *cell, out io.Writer) error {
	task, err := x.start()
	if err != nil {
		return err
	}
	var lost error
	err = x.client.Output(x.ctx, task, out, following(&lost))
	return cmp.Or(err, lost)
})

var controllerLog = toFile(func(x *cell, out io.Writer) error {
	if _, err := x.start(); err != nil {
		return err
	}
	var lost error
	err := x.tasks.Log(x.ctx, x.client, x.name, taskKey, "", following(&lost), func(data []byte, _ string) error {
		_, err := out.Write(data)
		return err
	})
	return cmp.Or(err, lost)
})
