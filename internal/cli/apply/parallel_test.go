package apply

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/master/client"
)

const roundTrip = 30 * time.Millisecond

// A distantServer plays Chronos and a controller. Each request takes a round trip.
type distantServer struct {
	existing string                        // the list of Chronos' jobs
	refuse   func(path, name string) error // may be nil; it is called in turn

	mu     sync.Mutex
	stored []string
}

func (s *distantServer) serve(_ context.Context, method, path string, in, out any) error {
	var sent struct{ Name string }
	raw, _ := in.(json.RawMessage)
	_ = json.Unmarshal(raw, &sent) // a GET has no body
	if s.refuse != nil {
		s.mu.Lock()
		err := s.refuse(path, sent.Name)
		s.mu.Unlock()
		if err != nil {
			return err
		}
	}
	time.Sleep(roundTrip)

	answer := `{"result": "created", "object": {"generation": 1}}`
	switch {
	case strings.HasPrefix(path, "/v1/scheduler/plan"):
		answer = fmt.Sprintf(`{"after": %s, "warnings": ["owner: is odd"]}`, raw)
	case path == "/v1/scheduler/jobs":
		answer = "[" + s.existing + "]"
	case method == http.MethodGet:
		answer = `{"generation": 1, "observed_generation": 1}`
	case !strings.Contains(path, "dry_run=true"):
		s.mu.Lock()
		defer s.mu.Unlock()
		s.stored = append(s.stored, sent.Name)
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal([]byte(answer), out)
}

func (s *distantServer) apply(t *testing.T, file string) (warnings []string, err error) {
	a, err := Plan(t.Context(), strings.NewReader(file), []string{"-"}, Options{
		Connect: func(context.Context, string) (API, error) { return s.serve, nil },
		Warn:    func(text string) { warnings = append(warnings, text) },
	})
	if err == nil {
		_, err = a.Submit(t.Context())
	}
	if err == nil {
		err = a.AwaitObjects(t.Context(), 0, func(_, _, _ string) {})
	}
	return warnings, err
}

const (
	someJob    = `{"name": "n%d", "command": "true"}`
	someObject = `{"kind": "daemon", "name": "n%d", "spec": {}}`
)

func numbered(n int, format string) string {
	var file strings.Builder
	for i := range n {
		fmt.Fprintf(&file, format+"\n", i)
	}
	return file.String()
}

func TestApply_RoundTripsOverlap(t *testing.T) {
	for format, tripsEach := range map[string]time.Duration{someJob: 2, someObject: 3} {
		synctest.Test(t, func(t *testing.T) {
			s, began := &distantServer{}, time.Now()
			warnings, err := s.apply(t, numbered(500, format))
			require.NoError(t, err)
			assert.Len(t, s.stored, 500)
			assert.Less(t, time.Since(began), 500*tripsEach*roundTrip/20)
			assert.Greater(t, time.Since(began), 500*tripsEach*roundTrip/maxParallel)

			assert.Equal(t, format == someJob, len(warnings) == 500)
			for i, w := range warnings {
				require.Contains(t, w, fmt.Sprintf("job n%d:", i), "in the file's order")
			}
		})
	}
}

func TestSubmit_ParentsComeFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Only Chronos knows the job between c and b.
		s := &distantServer{existing: `{"name": "between", "parents": ["b"]}`}
		parentOf := map[string]string{"b": "a", "c": "b"}
		s.refuse = func(path, name string) error {
			if strings.HasPrefix(path, "/v1/scheduler/dependency") && !slices.Contains(s.stored, parentOf[name]) {
				return fmt.Errorf("%s is sent before %s", name, parentOf[name])
			}
			return nil
		}
		_, err := s.apply(t, `{"name": "c", "parents": ["between"]} {"name": "b", "parents": ["a"]} {"name": "a"} {"name": "z"}`)
		require.NoError(t, err)
		assert.Equal(t, []string{"b", "c"}, s.stored[2:], "z waits for nobody")
	})
}

func TestSubmit_NamesAllThatWasApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &distantServer{refuse: func(path, name string) error {
			if strings.HasPrefix(path, "/v1/scheduler/iso8601") && name == "n40" {
				return &client.Error{Status: http.StatusForbidden, Message: "no"}
			}
			return nil
		}}
		_, err := s.apply(t, numbered(500, someJob))
		require.ErrorContains(t, err, "-:41: ")
		_, applied, _ := strings.Cut(err.Error(), "applied before it: ")
		assert.ElementsMatch(t, s.stored, strings.Split(applied, ", "))
		assert.Less(t, len(s.stored), 40+2*maxParallel, "it starts nothing after the failure")
	})
}

// A server that dies leaves several requests in doubt, and the first failure may be a plain refusal.
func TestSubmit_NamesAllThatIsInDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failures := map[string]error{"n1": doubt.Err, "n2": &client.Error{Status: http.StatusForbidden}, "n3": doubt.Err}
		s := &distantServer{refuse: func(path, name string) error {
			if strings.HasPrefix(path, "/v1/scheduler/iso8601") {
				return failures[name]
			}
			return nil
		}}
		_, err := s.apply(t, numbered(5, someJob))
		require.ErrorContains(t, err, "; perhaps applied: n1, n3; applied before it: n0, n4")
	})
}

func TestApply_KeepsWithinARateLimit(t *testing.T) {
	overLimit := &client.Error{Status: http.StatusTooManyRequests, Message: "over the limit"}
	synctest.Test(t, func(t *testing.T) {
		var next time.Time
		s := &distantServer{refuse: func(string, string) error { // requests in turn never reach this limit
			if time.Now().Before(next) {
				return overLimit
			}
			next = time.Now().Add(roundTrip)
			return nil
		}}
		began := time.Now()
		_, err := s.apply(t, numbered(100, someJob))
		require.NoError(t, err)
		assert.Len(t, s.stored, 100)
		assert.LessOrEqual(t, time.Since(began), 201*roundTrip+throttlePause)
	})

	synctest.Test(t, func(t *testing.T) {
		s, began := &distantServer{refuse: func(string, string) error { return overLimit }}, time.Now()
		_, err := s.apply(t, numbered(100, someJob))
		require.ErrorIs(t, err, overLimit)
		assert.Equal(t, throttlePause, time.Since(began), "a limit that stays costs one pause")
	})
}

func TestAwaitObjects_AFailureEndsTheOtherWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, err := planWith(t, numbered(3, someObject), func(_ context.Context, _, path string, _, out any) error {
			if path == "/v1/objects/n1" {
				return json.Unmarshal([]byte(`{"generation": 2}`), out)
			}
			return json.Unmarshal([]byte(`{"generation": 1, "object": {"generation": 1}}`), out) // no pass ever handles it
		})
		require.NoError(t, err)
		began := time.Now()
		require.ErrorContains(t, a.AwaitObjects(t.Context(), time.Hour, func(_, _, _ string) {}), "object daemon/n1: was replaced")
		assert.Zero(t, time.Since(began))
	})
}
