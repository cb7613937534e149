//go:build integration

package disasters

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/testutil/delayline"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/zkserver"
)

// The rules that a history can break.
const (
	ruleSetUp     = "the test cannot be set up"
	ruleStep      = "a step of the manual fails"
	ruleAdvice    = "advice fails as printed"
	ruleStart     = "a node does not start"
	ruleMasters   = "the masters do not come back"
	ruleNamed     = "a node neither returns nor is named"
	ruleWork      = "work does not go on"
	ruleLost      = "confirmed work is lost"
	ruleOlder     = "the database runs on older data"
	ruleDestroyed = "data is destroyed unasked"
	ruleCrossed   = "a copy touches its original"
	ruleRevoked   = "a certificate outlives its holder's rights"
	ruleFounded   = "empty masters ignore the backup"

	ruleRestorable = "a backup that is shown without a problem does not restore"
	ruleUnseen     = "a fault of the place goes unseen"
	ruleFull       = "a full place stays full"
	ruleGuessed    = "a restore guesses among rival backups"
)

const hostAddresses = "10.77.0.0/16"

// programs are what a world runs.
type programs struct {
	meros string // the command
	own   string // the user's own program; see TestMain
	bug   plantedBug
}

// customMaster is the first argument with which the own program runs a master.
const customMaster = "custom-master"

// A plantedBug makes the command misbehave, to test a rule. The zero value changes nothing.
type plantedBug struct {
	arguments func(w *world, args []string) []string
	output    *strings.Replacer
}

func (b plantedBug) changeArguments(w *world, args []string) []string {
	if b.arguments == nil {
		return args
	}
	return b.arguments(w, args)
}

func (b plantedBug) changeOutput(text string) string {
	if b.output == nil {
		return text
	}
	return b.output.Replace(text)
}

// A world is everything of one history. All of its processes share a network namespace, in which
// each host is an address of the loopback device. They are not 127.x, which the product treats specially.
type world struct {
	programs
	dir       string
	network   *netns.Network
	space     netns.Space
	twinSpace netns.Space // empty until a twin starts
	probes    *http.Client
	zooKeeper []*zkserver.Server
	serial    int // makes names and addresses unique

	original, copy *site
	backups        backups
	database       database
	jobs           jobs
	revoked        []string // the configuration files of logins that must be refused
	workloads      []workload
	coldValues     bool            // the masters have a small memory budget
	hasFunctions   bool            // the slaves run the own program
	patient        bool            // the operator resumes without --yes at first, and so waits for all reports
	line           *delayline.Line // nil until a link is slow

	nodes      []*node // every one that was ever started
	began      time.Time
	transcript strings.Builder
}

// A success is a history that has broken no rule.
type success struct {
	taken      []step // those that applied
	transcript string
}

// play takes the steps of a history in a new cluster.
func play(p programs, h history) (done success, f *failure) {
	claim, err := harness.Open()
	if err != nil {
		return done, &failure{rule: ruleSetUp, detail: err.Error()}
	}
	w := &world{programs: p, dir: claim.Dir, began: time.Now()}
	begun := 0
	defer func() {
		reason := recover()
		w.close()
		if f, _ = reason.(*failure); f != nil {
			f.steps = begun
			f.transcript = w.report()
		}
		if err := claim.Remove(); err != nil && f == nil {
			f = &failure{rule: ruleSetUp, detail: err.Error()}
		}
		if reason != nil && f == nil {
			panic(reason)
		}
	}()
	w.open(claim, h)
	for _, s := range h.steps {
		begun++
		w.note("# %v", s)
		if a, _ := actionNamed(s.action); a.take == nil {
			done.taken = append(done.taken, s)
		} else if a.take(w, s.pick) {
			done.taken = append(done.taken, s)
			w.settle()
		}
	}
	for _, work := range w.workloads {
		work.finish(w)
	}
	done.transcript = strings.ReplaceAll(w.transcript.String(), w.dir+"/", "")
	return done, nil
}

func (w *world) open(claim *harness.Cluster, h history) {
	w.openHosts(claim, h.kind)
	if h.has("backup") {
		w.backups.makePlace(w, h)
	}
	w.coldValues = h.has("backlog")
	w.hasFunctions = h.has("calls")
	w.patient = h.has("patient")
	w.original = w.newSite("original", h.kind)
	w.original.found()
	w.jobs.open(w)
	w.database.deploy(w) // on the only slave, so that a history always begins in the same way
	w.original.addSlave()
	w.original.addSlave()
	w.settle()
}

// opening holds back further histories while ZooKeeper starts. It needs seconds of processor time,
// and gets too little of it beside a dozen clusters that are starting too.
var opening sync.Mutex

func (w *world) openHosts(claim *harness.Cluster, k kind) {
	opening.Lock()
	defer opening.Unlock()
	network, err := netns.New(claim.Prefix(), "10.0.0.1", map[string]string{"all": "10.0.0.2"})
	check(err)
	w.network = network
	w.space = network.Node("all")
	check(netns.Tool("", "ip", "-n", string(w.space), "address", "add", hostAddresses, "dev", "lo"))
	w.probes = &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{
		DialContext: w.space.DialContext, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	if k == zooKeeper {
		w.zooKeeper, err = zkserver.Start(zkserver.Options{Dir: w.dir, Hosts: []zkserver.Host{{IP: "127.0.0.1", Do: w.space.Do}}})
		check(err)
	}
}

func (w *world) close() {
	w.jobs.pause()
	for _, n := range filter(w.nodes, (*node).running) {
		// Without waiting: a slave that has frozen a task ends only when the claim's removal thaws that.
		_ = n.process.Signal(os.Kill)
	}
	zkserver.Close(w.zooKeeper)
	if w.backups.bucket != nil {
		_ = w.backups.bucket.Close()
	}
	if w.line != nil {
		_ = w.line.Close()
	}
	if w.probes != nil {
		w.probes.CloseIdleConnections()
	}
}

func fail(rule, format string, args ...any) {
	panic(&failure{rule: rule, detail: fmt.Sprintf(format, args...)})
}

func check(err error) {
	if err != nil {
		fail(ruleSetUp, "%v", err)
	}
}

// unmet is what a condition of await returns while it does not hold.
func unmet(rule, format string, args ...any) *failure {
	return &failure{rule: rule, detail: fmt.Sprintf(format, args...)}
}

// await polls until nothing is unmet, and meanwhile looks after the nodes that have exited.
func (w *world) await(condition func() *failure) {
	var f *failure
	poll := harness.Poll{Timeout: *wait, Pause: 150 * time.Millisecond, MaxPause: 2 * time.Second}
	err := poll.Until(context.Background(), "nothing is unmet", func() bool {
		for _, s := range w.sites() {
			s.restartExited()
		}
		f = condition()
		return f == nil
	})
	if err != nil {
		panic(f)
	}
}

func (w *world) sites() (all []*site) {
	for _, s := range []*site{w.original, w.copy} {
		if s != nil {
			all = append(all, s)
		}
	}
	return all
}

func (w *world) next() int {
	w.serial++
	return w.serial
}

// newPath returns a path that nothing has had.
func (w *world) newPath(prefix string) string {
	return filepath.Join(w.dir, fmt.Sprint(prefix, "-", w.next()))
}

// frugal saves processor time, since many small processes run at once.
var frugal = []string{"GOMAXPROCS=1", "GOGC=400"}

// An answer is what a command has printed.
type answer struct {
	out, errors string
	status      int
}

func (a answer) ok() bool       { return a.status == 0 }
func (a answer) String() string { return strings.TrimSpace(a.out + a.errors) }

func (a answer) decode(into any) {
	if err := json.Unmarshal([]byte(a.out), into); err != nil {
		fail(ruleStep, "%v in the output %q", err, a.out)
	}
}

// execute runs the command with a user's configuration file. It is safe for concurrent use.
func (w *world) execute(ctx context.Context, config string, args ...string) answer {
	cmd := exec.CommandContext(ctx, w.meros, w.bug.changeArguments(w, args)...)
	cmd.Env = slices.Concat([]string{"MEROS_CONFIG=" + config, "HOME=" + w.dir}, frugal, bucketKeys)
	cmd.Dir = w.dir
	out, errors, err := harness.Run(w.space, cmd)
	if cmd.ProcessState == nil {
		errors = err.Error()
	}
	return answer{w.bug.changeOutput(out), errors, cmd.ProcessState.ExitCode()}
}

func (w *world) succeeds(request *http.Request) bool {
	response, err := w.probes.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

func (w *world) note(format string, args ...any) {
	fmt.Fprintf(&w.transcript, "%5.1f s  %s\n", time.Since(w.began).Seconds(), fmt.Sprintf(format, args...))
}

func (w *world) report() string {
	var text string
	for _, n := range w.nodes {
		if *logSize > 0 && !n.discarded {
			text += fmt.Sprintf("--- the log of %s at %s\n%s\n", n.name, n.address, proc.Tail(n.log, *logSize))
		}
	}
	return strings.ReplaceAll(text+"--- the operator's commands\n"+w.transcript.String(), w.dir+"/", "")
}

func (w *world) write(path, content string) {
	check(os.WriteFile(path, []byte(content), 0o600))
}

// sharedFile makes a file to which tasks may append.
func (w *world) sharedFile(name string) string {
	path := filepath.Join(w.dir, name)
	w.write(path, "")
	check(os.Chmod(path, 0o666))
	return path
}

// copyDirectory tries again if a running master renames a temporary file meanwhile.
func (w *world) copyDirectory(from, to string) {
	w.await(func() *failure {
		w.note("cp -a %s %s", from, to)
		check(os.RemoveAll(to))
		if err := netns.Tool("", "cp", "-a", from, to); err != nil {
			return unmet(ruleSetUp, "%v", err)
		}
		return nil
	})
}

// choose returns the element that a step's pick stands for, or nil if there is none.
func choose[T any](list []*T, pick int) *T {
	if len(list) == 0 {
		return nil
	}
	return list[pick%len(list)]
}

func filter[T any](list []T, keep func(T) bool) (kept []T) {
	for _, e := range list {
		if keep(e) {
			kept = append(kept, e)
		}
	}
	return kept
}
