package controller

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestLog_FollowsAKeyAcrossAttempts(t *testing.T) {
	start := make(chan struct{})
	const failsTwice = `case $MESOS_TASK_ID in *.3) echo third;; *.2) echo second; exit 1;; *) echo first; exit 1;; esac`
	l := startLive(t, Kind[script, tally]{Name: "script", Reconcile: func(o *scripted, p *Pass) error {
		for _, key := range o.Spec.Keys {
			p.Start(key, "", launcher.Task{Retry: &launcher.Retry{Failures: 2, First: time.Millisecond}, Task: offer.Task{
				Resources: resource.Must("cpus:0.1;mem:32"), Files: &offer.Files{Logs: true}, Command: &offer.Command{Shell: true, Value: failsTwice}}})
		}
		return nil
	}}, clustertest.Config{})
	c := l.of[0]
	masters, err := meros.NewClient(l.Node(0))
	require.NoError(t, err)
	defer masters.Close()
	var positions []string
	read := func(key, from string, follow bool) (string, error) {
		var out strings.Builder
		err := c.Log(l.ctx, masters, "a", key, from, client.OutputOptions{Follow: follow}, func(data []byte, position string) error {
			out.Write(data)
			positions = append(positions, position)
			return nil
		})
		return out.String(), err
	}

	_, err = read("build.1", "", true)
	require.ErrorIs(t, err, ErrNotFound)
	_, err = c.Apply(l.ctx, "a", script{})
	require.NoError(t, err)
	_, err = read("build.1", "", false)
	require.ErrorIs(t, err, ErrNotFound)

	go func() {
		defer close(start)
		_, _ = c.Apply(l.ctx, "a", script{Keys: []string{"build.1"}}) // Log fails without it
	}()
	out, err := read("build.1", "", true)
	<-start
	require.NoError(t, err)
	require.True(t, strings.HasSuffix(out, "third\n") && strings.HasSuffix("first\nsecond\nthird\n", out), out)

	serial, _, _ := strings.Cut(positions[0], ".")
	for from, want := range map[string]string{
		"":              "third\n",
		serial + ".1.2": "rst\nsecond\nthird\n",
		serial + ".3.6": "",
		"other.1.2":     "third\n",
	} {
		out, err := read("build.1", from, true)
		require.NoError(t, err)
		require.Equal(t, want, out, from)
	}
}

// A scriptedLog plays the leader and the slaves for the key "main".
type scriptedLog struct {
	mu     sync.Mutex
	row    kindapi.Task
	output map[offer.TaskID]string
	silent map[offer.TaskID]bool // its slave does not answer
}

func (s *scriptedLog) edit(change func()) {
	s.mu.Lock()
	change()
	s.mu.Unlock()
	time.Sleep(time.Minute)
}

func (s *scriptedLog) send(q controllercore.Request, replies chan<- controllercore.Reply) (forget func()) {
	var reply controllercore.Reply
	if q.Verb == controllercore.Changes {
		time.Sleep(time.Second)
		reply.Events = []kindapi.Event{{Type: kindapi.Changed, Object: &kindapi.Object{Name: "a"}}}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	reply.Object.Tasks = []kindapi.Task{s.row}
	offerReply(replies, reply)
	return func() {}
}

func (s *scriptedLog) copyLog(_ context.Context, ref offer.LogRef, w io.Writer, opts client.OutputOptions) error {
	for sent, ended := 0, !opts.Follow; ; {
		s.mu.Lock()
		text, silent := s.output[ref.Task], s.silent[ref.Task]
		s.mu.Unlock()
		if !silent {
			n, err := io.WriteString(w, text[sent:])
			if sent += n; err != nil || ended {
				return err
			}
		} else if ended {
			return errors.New("no answer")
		}

		select {
		case <-opts.Ended:
			ended = true
		case <-time.After(time.Second):
		}
	}
}

func TestLog_LeavesASilentSlaveAndReturnsToIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const first, second = "k~a~main~1", "k~a~main~1.2"
		s := &scriptedLog{row: kindapi.Task{Key: "main", ID: first, State: "TASK_RUNNING", Slave: "s-1"},
			output: map[offer.TaskID]string{first: "one ", second: "two "}, silent: map[offer.TaskID]bool{}}
		var out strings.Builder
		r := &logReader{client: &leaderClient{instance: s}, copyLog: s.copyLog, name: "a", key: "main",
			opts: client.OutputOptions{Follow: true, Warn: func(error) { out.WriteString("(lost) ") }},
			write: func(data []byte, _ string) error {
				out.Write(data)
				return nil
			}}
		done := make(chan error)
		go func() { done <- r.run(t.Context(), "") }()

		s.edit(func() {})
		s.edit(func() { s.silent[first] = true })
		s.edit(func() { s.row.ID = second })
		s.edit(func() {
			s.row.ID, s.silent[first] = first, false
			s.output[first] += "again"
		})
		s.edit(func() { s.row.Ended = true })
		require.NoError(t, <-done)
		require.Equal(t, "one (lost) two again", out.String())

		full := errors.New("full")
		r.write = func([]byte, string) error { return full }
		require.ErrorIs(t, r.run(t.Context(), ""), full)
	})
}

func FuzzParseLogPosition(f *testing.F) {
	for _, seed := range []string{"", "abc.1.0", "abc~0.12.345", "a.0.1", "a.1.-1", "a.1", "a.1.2.3", "a.+1.2"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if p, err := parseLogPosition(text); err != nil {
			require.ErrorIs(t, err, &offer.Refusal{Reason: offer.ReasonInvalidField})
		} else if text != "" {
			require.Equal(t, text, p.String())
			require.Positive(t, p.attempt)
			require.GreaterOrEqual(t, p.offset, int64(0))
		}
	})
}
