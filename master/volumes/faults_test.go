//go:build linux

package volumes_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/volumecluster"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/master/volumes"
	"github.com/meros-project/meros/offer"
)

// A fault strikes one request of a procedure.
type fault string

const (
	requestFails fault = "request fails"
	answerIsLost fault = "answer is lost"
	programDies  fault = "program dies" // after that request, so nothing is released
)

// A procedure is a call, and what a user sees of it.
type procedure struct {
	call          func() error
	repeat        func() error // as its method's comment says; nil for the same call
	observe       func() string
	before, after string   // of observe
	kept          []string // the contents that must always be in a volume or in the trash
}

// onVolumesOf observes where an owner runs and on what, or that it waits for data.
func onVolumesOf(c *volumecluster.Cluster, owner string) func() string {
	return func() string {
		owned := c.Await(owner, volumes.InUse, volumes.Lost)
		if owned[0].State == volumes.Lost {
			return "lost"
		}
		return fmt.Sprint(owned[0].Slave, ":", c.Read(owned...))
	}
}

func unlessNotFound(call func() error) func() error {
	return func() error {
		if err := call(); !errors.Is(err, client.ErrNotFound) {
			return err
		}
		return nil
	}
}

type outcome struct {
	struck     string // the request; empty if the call had too few
	sentChange bool
	err        error
}

// strike has the nth request of a call suffer a fault.
func strike(c *volumecluster.Cluster, f fault, n int, call func() error) (o outcome) {
	var mu sync.Mutex
	count := 0
	fateOf := func(r *http.Request) (struck, dead bool) {
		mu.Lock()
		defer mu.Unlock()
		isChange := r.Method != http.MethodGet && r.Method != http.MethodHead
		o.sentChange = o.sentChange || isChange
		switch {
		case count == n:
			return false, f == programDies
		case r.URL.Path == "/health": // master/client tests how it finds its way
		case f == programDies && !isChange: // the same as dying after the last change
		default:
			count++
		}
		if count == n {
			o.struck = r.Method + " " + r.URL.String()
		}
		return count == n, false
	}

	c.Intercept(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		switch struck, dead := fateOf(r); {
		case struck && f == requestFails:
			http.Error(w, "injected", http.StatusInternalServerError)
		case struck:
			server.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		case dead:
			panic(http.ErrAbortHandler)
		default:
			server.ServeHTTP(w, r)
		}
	})
	defer c.Intercept(nil)

	o.err = call()
	synctest.Wait()
	return o
}

// strikeEachRequest runs a procedure once for each fault of each of its requests. In the plain tier
// the faults take turns, so that each strikes every third request.
func strikeEachRequest(t *testing.T, prepare func(*testing.T, *volumecluster.Cluster) procedure) {
	faults := []fault{requestFails, answerIsLost, programDies}
	step := len(faults)
	if testenv.Thorough(t) {
		step = 1
	}

	for i, f := range faults {
		next := 1 + (i+1)%step // programDies begins with the first change, which may be the only one
		strikes := 0
		for more := true; more && !t.Failed(); {
			withCluster(t, func(t *testing.T, c *volumecluster.Cluster) {
				p := prepare(t, c)
				var o outcome
				for untouched := true; untouched && more; { // an untouched cluster serves the next case too
					o = strike(c, f, next, p.call)
					t.Logf("%s at request %d, %s: %v", f, next, o.struck, o.err)
					next += step
					if o.struck != "" {
						strikes++
					}
					untouched, more = o.err != nil && !o.sentChange, o.struck != ""
				}

				if !more {
					require.NoError(t, o.err)
					require.GreaterOrEqual(t, strikes, max(2/step, 1), "the requests were not intercepted")
				}
				if f == programDies {
					time.Sleep(31 * time.Second) // its hold expires
				}
				p.checkOutcome(t, c, o.err)
			})
		}
	}
}

func (p procedure) checkOutcome(t *testing.T, c *volumecluster.Cluster, err error) {
	if err != nil {
		if strings.Contains(err.Error(), "outcome is unknown") && !inDoubt(err) {
			require.ErrorContains(t, err, "no data have changed")
		}
		if now := p.observe(); !inDoubt(err) || now != p.after {
			require.Equal(t, p.before, now)
		}
		require.Subset(t, slices.Collect(maps.Values(c.Contents())), p.kept)

		if p.repeat == nil {
			p.repeat = p.call
		}
		require.NoError(t, p.repeat())
	}
	require.Equal(t, p.after, p.observe())
	require.Subset(t, slices.Collect(maps.Values(c.Contents())), p.kept)
}

func TestSave_Faults(t *testing.T) {
	strikeEachRequest(t, func(t *testing.T, c *volumecluster.Cluster) procedure {
		id := c.StartApp("/db", "old")
		return procedure{observe: onVolumesOf(c, "/db"), before: "s-2:old", after: "s-2:old", call: func() error {
			var saved bytes.Buffer
			_, err := c.Save(t.Context(), id, &saved, volumes.Options{Stop: true})
			if err == nil {
				require.Equal(t, "old", c.Unpack(&saved))
			}
			return err
		}}
	})
}

func restoring(t *testing.T, c *volumecluster.Cluster, id string) func() error {
	return func() error { return errorOf(c.Restore(t.Context(), id, c.Pack("new"), volumes.Options{})) }
}

func TestRestore_Faults(t *testing.T) {
	strikeEachRequest(t, func(t *testing.T, c *volumecluster.Cluster) procedure {
		return procedure{call: restoring(t, c, c.StartApp("/db", "old", "log")),
			observe: onVolumesOf(c, "/db"), before: "s-2:old,log", after: "s-2:new,log", kept: []string{"old"}}
	})
}

func TestRestore_FaultsAfterTheLossOfASlave(t *testing.T) {
	strikeEachRequest(t, func(t *testing.T, c *volumecluster.Cluster) procedure {
		restore := restoring(t, c, c.StartApp("/db", "old"))
		c.StopAsh()
		require.NoError(t, c.Masters.MarkGone(t.Context(), ash))
		c.Await("/db", volumes.Lost)
		return procedure{call: restore, repeat: unlessNotFound(restore), observe: onVolumesOf(c, "/db"), before: "lost", after: "s-1:new"}
	})
}

func TestRestore_FaultsOfAWaitingObject(t *testing.T) {
	strikeEachRequest(t, func(t *testing.T, c *volumecluster.Cluster) procedure {
		return procedure{call: restoring(t, c, startObject(c, true).ID), observe: onVolumesOf(c, "store/db"), before: "lost", after: "s-2:new"}
	})
}

func TestMove_Faults(t *testing.T) {
	strikeEachRequest(t, func(t *testing.T, c *volumecluster.Cluster) procedure {
		id := c.StartApp("/db", "old", "log")
		return procedure{observe: onVolumesOf(c, "/db"), before: "s-2:old,log", after: "s-1:old,log", call: func() error {
			result, err := c.Move(t.Context(), id, birch, volumes.Options{})
			if err == nil || inDoubt(err) {
				require.Equal(t, birch, result.Slave)
				require.NotEqual(t, id, result.ID)
			}
			return err
		}}
	})
}

// recovering returns a call that recovers what is now the newest entry.
func recovering(t *testing.T, c *volumecluster.Cluster, id string, o volumes.Options) func() error {
	entry := c.Inventory().Trash[0].ID
	return func() error { return errorOf(c.Recover(t.Context(), id, entry, o)) }
}

func TestRecover_Faults(t *testing.T) {
	strikeEachRequest(t, func(t *testing.T, c *volumecluster.Cluster) procedure {
		id := c.StartApp("/db", "old")
		require.NoError(t, restoring(t, c, id)())
		undo := recovering(t, c, id, volumes.Options{})
		return procedure{call: undo, repeat: unlessNotFound(undo),
			observe: onVolumesOf(c, "/db"), before: "s-2:new", after: "s-2:old", kept: []string{"old", "new"}}
	})
}

// reviveApp returns the volume of an app that was deleted, and now awaits its data.
func reviveApp(c *volumecluster.Cluster, contents ...string) string {
	c.StartApp("/db", contents...)
	c.Send(http.MethodDelete, "/service/apps/v2/apps/db", "")
	time.Sleep(5 * time.Second)
	c.PutApp("/db", "?awaitData=true", len(contents))
	return c.Await("/db", volumes.Lost)[0].ID
}

// On ash, the only copy is renamed into a volume that a failure discards.
func TestRecover_FaultsOfARevivedApp(t *testing.T) {
	for _, to := range []offer.SlaveID{ash, birch} {
		strikeEachRequest(t, func(t *testing.T, c *volumecluster.Cluster) procedure {
			id, o := reviveApp(c, "old"), volumes.Options{To: to}
			p := procedure{call: recovering(t, c, id, o), observe: onVolumesOf(c, "/db"), before: "lost", after: string(to) + ":old", kept: []string{"old"}}
			p.repeat = func() error {
				if err := unlessNotFound(p.call)(); err != nil || p.observe() != "lost" {
					return err
				}
				return recovering(t, c, id, o)()
			}
			return p
		})
	}
}

func TestDelete_Faults(t *testing.T) {
	strikeEachRequest(t, func(t *testing.T, c *volumecluster.Cluster) procedure {
		id := c.StartApp("/db", "old", "log")
		remove := func() error { return errorOf(c.Delete(t.Context(), id, volumes.Options{})) }
		return procedure{call: remove, repeat: unlessNotFound(remove), before: "old,log", after: ",", kept: []string{"old", "log"},
			observe: func() string { return c.Read(c.Await("/db", volumes.InUse)...) }}
	})
}

func TestDelete_FaultsOfAnOrphan(t *testing.T) {
	const id = "db.11111111-1111-4111-8111-111111111111.0"
	strikeEachRequest(t, func(t *testing.T, c *volumecluster.Cluster) procedure {
		createVolume(c, ash, id)
		remove := func() error {
			_, err := c.Delete(t.Context(), id, volumes.Options{})
			if s, unknown := c.Masters.FindSlave(t.Context(), string(ash)); err == nil && unknown == nil {
				require.Empty(t, s.Reserved)
			}
			return err
		}
		return procedure{call: remove, repeat: unlessNotFound(remove), before: "old", after: "", kept: []string{"old"},
			observe: func() string { return c.Contents()[id] }}
	})
}

func TestDelete_FaultsOfAWaitingObject(t *testing.T) {
	strikeEachRequest(t, func(t *testing.T, c *volumecluster.Cluster) procedure {
		v := startObject(c, true)
		c.Write(v, "restored")
		return procedure{observe: onVolumesOf(c, "store/db"), before: "lost", after: "s-2:restored", kept: []string{"restored"},
			call: func() error { return errorOf(c.Delete(t.Context(), v.ID, volumes.Options{EndWait: true})) }}
	})
}
