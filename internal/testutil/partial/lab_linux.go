package partial

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/shopcluster"
	"github.com/meros-project/meros/offer"
)

const (
	// bound limits each wait. It is far above every goal, and far below the masters' ten-minute holds.
	bound     = 2 * time.Minute
	pollEvery = 200 * time.Millisecond
)

// A lab is the run of one row. As in a test, a failed check ends the goroutine that makes it, and
// the row with it.
type lab struct {
	*shopcluster.Cluster
	programs shopcluster.Programs
	printf   func(format string, args ...any)
	started  func() // lets the next row start its cluster

	ctx        context.Context
	fail       context.CancelCauseFunc
	background sync.WaitGroup
	listing    sync.WaitGroup // of expectProblem
	http       *http.Client
	disks      map[string]*netns.Disk
	ids        map[string]string // of the slaves, by host
	asked      string            // the master that gets the requests

	figure      float64
	listedAfter float64 // seconds from the fault until its problem was listed
	err         error
}

func (l *lab) play(ctx context.Context, row Row) {
	defer l.started()
	passed := errors.New("passed")
	l.ctx, l.fail = context.WithCancelCause(ctx)
	l.background.Go(func() {
		l.figure = row.play(l)
		l.printf("%s=%.2f", row.Key, l.figure)
		if l.Cluster != nil {
			l.awaitHealth()
		}
		l.fail(passed)
	})
	l.background.Wait()
	l.listing.Wait()
	cause := context.Cause(l.ctx)
	l.printf("%s", strings.SplitN(cause.Error(), "\n", 2)[0])
	if cause != passed {
		l.err = cause
	}
	if l.Cluster != nil {
		if l.err != nil {
			l.err = fmt.Errorf("%w\n%s", l.err, l.Logs())
		}
		l.err = errors.Join(l.err, l.Remove())
	}
}

func (l *lab) must(err error) {
	if err != nil {
		l.fail(err)
		runtime.Goexit()
	}
}

// expect returns an error unless a condition holds.
func expect(holds bool, format string, args ...any) error {
	if holds {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// sleep is for the length of a fault, and for pacing.
func (l *lab) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-l.ctx.Done():
		runtime.Goexit()
	}
}

// await polls until condition returns nil.
func (l *lab) await(what string, condition func() error) {
	err := harness.Poll{Timeout: bound, Pause: pollEvery}.Await(l.ctx, condition)
	l.must(expect(err == nil, "wait until %s: %w", what, err))
}

// start starts a healthy cluster, in which some hosts have a disk of their own.
func (l *lab) start(masters, slaves int, withDisk ...string) {
	defer l.started()
	base, err := harness.Open()
	l.must(err)
	l.Cluster, err = shopcluster.New(base, masters, slaves)
	l.must(err)
	l.Programs, l.asked, l.disks = l.programs, "m1", map[string]*netns.Disk{}
	l.http = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: l.Outside.DialContext, DisableKeepAlives: true}}
	for _, host := range withDisk {
		l.disks[host], err = netns.MountDisk(l.Path(host))
		l.must(err)
	}
	for _, host := range slices.Concat(l.Masters, l.Slaves) {
		l.must(l.Run(host))
	}
	l.await("the slaves have registered", func() error {
		var answer struct {
			Slaves []struct{ ID, Hostname string }
		}
		err := l.get("/slaves", &answer)
		l.ids = map[string]string{}
		for _, s := range answer.Slaves {
			l.ids[s.Hostname] = s.ID
		}
		return errors.Join(err, expect(len(l.ids) == slaves, "only %v have", l.ids))
	})
	l.awaitHealth()
}

func (l *lab) fetch(ctx context.Context, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	l.must(err)
	answer, err := l.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	return body, errors.Join(err, expect(answer.StatusCode == http.StatusOK, "%s: %s: %.200s", url, answer.Status, body))
}

// get asks the masters from the bridge, which no cut affects.
func (l *lab) get(path string, into any) error {
	body, err := l.fetch(l.ctx, "http://"+shopcluster.Address(l.asked)+path)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

func (l *lab) meros(args ...string) {
	_, err := l.Meros(l.ctx, "", args...)
	l.must(err)
}

// leader returns the leader of several masters, and directs the lab's requests to a follower.
func (l *lab) leader() string {
	leader, err := l.Leader(l.ctx)
	l.must(err)
	l.asked = without(l.Masters, leader)[0]
	return leader
}

func without(all []string, some ...string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(some, s) })
}

func (l *lab) problems() ([]offer.Problem, error) {
	var answer struct{ Problems []offer.Problem }
	err := l.get("/problems", &answer)
	return answer.Problems, err
}

// expectProblem watches for a problem about each host, or without hosts about anything, whose code
// matches a pattern. Call it once, as the fault begins.
func (l *lab) expectProblem(codes string, hosts ...string) {
	began, pattern := time.Now(), regexp.MustCompile("^("+codes+")$")
	l.listing.Go(func() {
		l.await(fmt.Sprintf("%s is listed for %v", codes, hosts), func() error {
			problems, err := l.problems()
			for _, p := range problems {
				if !pattern.MatchString(p.Code) {
					continue
				}
				hosts = slices.DeleteFunc(slices.Clone(hosts), func(host string) bool {
					return p.Subject == shopcluster.Address(host) || p.Subject != "" && p.Subject == l.ids[host]
				})
				if len(hosts) == 0 {
					l.listedAfter = time.Since(began).Seconds()
					l.printf("listed after %.1f s: %s: %s %s %s", l.listedAfter, p.Code, p.Kind, p.Subject, p.Message)
					return nil
				}
			}
			return errors.Join(err, fmt.Errorf("the problems are %+v", problems))
		})
	})
}

// awaitHealth waits until the expected problem was listed, and only past events still are.
func (l *lab) awaitHealth() {
	l.listing.Wait()
	l.await("no problem is listed", func() error {
		for name, p := range l.Processes {
			l.must(expect(p.Running(), "%s has exited", name))
		}
		problems, err := l.problems()
		problems = slices.DeleteFunc(problems, func(p offer.Problem) bool { return p.Severity == offer.SeverityInfo })
		return errors.Join(err, expect(len(problems) == 0, "the problems are %+v", problems))
	})
}

// cutOff cuts slaves off from the masters for 20 s.
func (l *lab) cutOff(slaves ...string) {
	l.expectProblem("slave-silent|slave-unreachable", slaves...)
	l.must(l.Network.Cut(slaves, l.Masters))
	l.sleep(20 * time.Second)
	l.must(l.Network.Filter())
}
