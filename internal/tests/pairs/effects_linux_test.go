//go:build integration

package pairs

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/shopcluster"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// awaitListed waits until meros tasks shows the work as its options say, and beside it the daemon
// that belongs on every slave.
func (w *work) awaitListed() error {
	var lacks error
	err := poll("meros tasks agrees", func() bool {
		lacks = w.checkListed()
		return lacks == nil
	})
	return errors.Join(err, lacks)
}

func (w *work) checkListed() error {
	var tasks []client.Task
	if err := w.lab.decode(w.ctx, &tasks, "tasks"); err != nil {
		return err
	}
	tasks = slices.DeleteFunc(tasks, func(t client.Task) bool { return t.State != offer.Running })
	i := slices.IndexFunc(tasks, func(t client.Task) bool { return strings.Contains(string(t.ID)+t.Name, w.id) })
	if i < 0 {
		return errors.New("it is not listed as running")
	}
	w.listing = tasks[i]
	entry := must(json.Marshal(w.listing))
	for _, o := range w.options {
		if !regexp.MustCompile(o.listed).Match(entry) {
			return fmt.Errorf("%s: %s lacks %s", o.name, entry, o.listed)
		}
	}
	isDaemonBeside := func(t client.Task) bool { return t.Slave == w.listing.Slave && strings.HasPrefix(t.Name, "echo.") }
	if !slices.ContainsFunc(tasks, isDaemonBeside) {
		return errors.New("the daemon does not run on its slave")
	}
	return nil
}

func (w *work) slave() (client.Slave, error) {
	var slaves []client.Slave
	err := w.lab.decode(w.ctx, &slaves, "slaves")
	for _, s := range slaves {
		if s.ID == w.listing.Slave {
			return s, nil
		}
	}
	return client.Slave{}, errors.Join(err, errors.New("its slave is not listed"))
}

func isInRack(rack string) func(*work) error {
	return func(w *work) error {
		s, err := w.slave()
		if err == nil && fmt.Sprint(s.Attributes["rack"]) != rack {
			return fmt.Errorf("its slave has the attributes %v", s.Attributes)
		}
		return err
	}
}

func showsOutput(w *work) error {
	var out string
	err := poll("its output is shown", func() bool {
		out, _ = w.shell(w.way.logs)
		return strings.Count(out, "output of "+w.id) >= len(w.sleepers)
	})
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func runsBeside(w *work) error {
	_, err := w.shell("{operator} meros exec {task} -- /bin/sh -c 'echo $((6000 + 789))' | grep 6789")
	return err
}

func showsUse(w *work) (last error) {
	err := poll("its use is shown", func() bool {
		_, last = w.shell(`{operator} meros top --json {task} | jq -e '.rows | length > 0'`)
		return last == nil
	})
	return errors.Join(err, last)
}

// memoryLimitFiles turn a line of /proc/PID/cgroup into the file of its limit, for cgroups v1 and v2.
var memoryLimitFiles = []struct {
	line *regexp.Regexp
	file string
}{
	{regexp.MustCompile(`:memory:(.*)`), "/sys/fs/cgroup/memory%s/memory.limit_in_bytes"},
	{regexp.MustCompile(`0::(.*)`), "/sys/fs/cgroup%s/memory.max"},
}

func hasMemoryLimit(mib int) func(*work) error {
	const overhead = 64 // MiB that a slave may add for its own processes
	return func(w *work) error {
		cgroups, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", w.sleepers[0]))
		for _, version := range memoryLimitFiles {
			found := version.line.FindSubmatch(cgroups)
			if found == nil {
				continue
			}
			text, err := os.ReadFile(fmt.Sprintf(version.file, found[1]))
			limit, _ := strconv.Atoi(string(bytes.TrimSpace(text)))
			if limit>>20 < mib || limit>>20 > mib+overhead {
				return errors.Join(err, fmt.Errorf("its memory limit is %q", text))
			}
			return nil
		}
		return errors.Join(err, errors.New("it has no cgroup"))
	}
}

func hasCPULimit(cpus int) func(*work) error {
	return func(w *work) error {
		cgroups, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", w.sleepers[0]))
		var text []byte
		if v1 := regexp.MustCompile(`:(cpu|cpu,cpuacct):(.*)`).FindSubmatch(cgroups); v1 != nil {
			text, err = os.ReadFile(fmt.Sprintf("/sys/fs/cgroup/%s%s/cpu.cfs_quota_us", v1[1], v1[2]))
		} else if v2 := regexp.MustCompile(`0::(.*)`).FindSubmatch(cgroups); v2 != nil {
			text, err = os.ReadFile(fmt.Sprintf("/sys/fs/cgroup%s/cpu.max", v2[1]))
		}
		if quota, _, _ := bytes.Cut(bytes.TrimSpace(text), []byte(" ")); string(quota) != strconv.Itoa(cpus*100_000) {
			return errors.Join(err, fmt.Errorf("its cpu limit is %q", text))
		}
		return nil
	}
}

func hasDiskBandwidth(mib int) func(*work) error {
	return func(w *work) error {
		cgroups, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", w.sleepers[0]))
		if err != nil {
			return err
		}
		_, path, _ := bytes.Cut(cgroups, []byte("0::")) // the last line
		limits, err := os.ReadFile(fmt.Sprintf("/sys/fs/cgroup%s/io.max", bytes.TrimSpace(path)))
		if !bytes.Contains(limits, fmt.Appendf(nil, "wbps=%d ", mib<<20)) {
			return errors.Join(err, fmt.Errorf("its disk limits are %q", limits))
		}
		return nil
	}
}

var firstPort = regexp.MustCompile(`"ports":\D*(\d+)`)

// address returns the work's slave, and its first port there.
func (w *work) address() (host, address string, err error) {
	s, err := w.slave()
	port := firstPort.FindSubmatch(must(json.Marshal(w.listing)))
	if err != nil || port == nil {
		return "", "", errors.Join(err, errors.New("it is listed without a port"))
	}
	return s.Hostname, fmt.Sprintf("%s:%s", shopcluster.IP(s.Hostname), port[1]), nil
}

func (w *work) answers(from netns.Space, address string) bool {
	ctx, cancel := context.WithTimeout(w.ctx, time.Second)
	defer cancel()
	conn, err := from.DialContext(ctx, "tcp", address)
	return err == nil && conn.Close() == nil
}

func isOpenToAll(w *work) error {
	_, address, err := w.address()
	if err != nil {
		return err
	}
	return poll(address+" answers", func() bool { return w.answers(w.lab.Outside, address) })
}

// isPublished checks that the work's name leads to its port, which answers its own host.
func isPublished(w *work) error {
	host, address, err := w.address()
	if err != nil {
		return err
	}
	return poll("its name leads to "+address, func() bool {
		out, _ := w.shell("{operator} meros services {id}.team")
		return strings.Contains(out, address) && w.answers(w.lab.Host(host), address)
	})
}

func isClosedToOthers(w *work) error {
	_, address, err := w.address()
	if err == nil && w.answers(w.lab.Outside, address) {
		return fmt.Errorf("%s answers a host outside the cluster", address)
	}
	return err
}

func outlivesDefaultGrace(w *work) error {
	stopped := make(chan error, 1)
	go func() { // some commands wait for the end
		_, err := w.shell(w.way.stop)
		stopped <- err
	}()
	err := w.awaitStage("stopping")
	if err == nil {
		time.Sleep(offer.DefaultKillGrace + 500*time.Millisecond) // the effect is that nothing happens
		if !w.hasReached("stopping") {
			err = errors.New("it was killed before its grace had passed")
		}
	}
	w.release()
	return errors.Join(err, <-stopped)
}

func (w *work) awaitKill() error {
	return poll("it is killed", func() bool { return len(w.sleeping()) == 0 })
}

func failsByItself(w *work) error {
	if err := w.awaitKill(); err != nil {
		return err
	}
	return poll("its failure is reported", w.hasFailed)
}

func endsWithoutMasters(w *work) error {
	signalMasters := func(s syscall.Signal) (err error) {
		for _, name := range w.lab.Masters {
			err = errors.Join(err, w.lab.Processes[name].Signal(s))
		}
		return err
	}
	return errors.Join(signalMasters(syscall.SIGSTOP), w.awaitKill(), signalMasters(syscall.SIGCONT), w.lab.awaitFrameworks(w.ctx))
}

// endsWithNode restarts the work's slave. That is a loss, so the work must run again with all its
// effects, although it has no retries for failures.
func endsWithNode(w *work) error {
	s, err := w.slave()
	if err != nil {
		return err
	}
	slave := w.lab.Processes[s.Hostname]
	if err := errors.Join(slave.Signal(syscall.SIGTERM), slave.AwaitExit(*timeout)); err != nil {
		return err
	}
	survivors := w.sleeping()
	if err := w.lab.Run(s.Hostname); err != nil {
		return err
	}
	if len(survivors) > 0 {
		return fmt.Errorf("its processes %v have outlived the slave", survivors)
	}
	if w.way.atMostOnce {
		return poll("its loss is reported", w.hasFailed)
	}
	if err := w.verifyStart(); err != nil {
		return err
	}
	return w.verifySuccess()
}

const hasOutputs = `grep meros_outputs said && exit
	meros fetch {id} fetched || {operator} meros fetch --launcher jobs {id} fetched || meros fetch --launcher team-jobs {id} fetched &&
	grep -r computed fetched`

func failsWithOutputs(w *work) error {
	w.release()
	if err := poll("its failure is reported", w.hasFailed); err != nil {
		return err
	}
	_, err := w.shell(hasOutputs)
	return err
}
