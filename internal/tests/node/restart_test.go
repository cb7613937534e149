package node_test

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestRestartOnPanic_ListsTheProblem(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	for name, masters := range map[string]int{"alone": 1, "from a standby": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			leaders := make(chan *framework.Session, 100)
			c := clustertest.Start(t, clustertest.Config{Masters: masters, Slaves: -1, Setup: func(_ int, n *meros.Node) {
				require.NoError(t, n.Register("shaky", service.RestartOnPanic(service.Scheduler(func(service.Env) (framework.Scheduler, error) {
					return framework.Funcs{OnSubscribed: func(_ context.Context, s *framework.Session) error {
						leaders <- s
						return nil
					}}, nil
				}))))
			}})
			(<-leaders).After(0, func(context.Context, *framework.Session) error { panic("boom") })
			testenv.Eventually(t, "the panic is listed", func() bool {
				answer, err := http.Get("http://" + c.Node(0).Addr() + "/problems")
				require.NoError(t, err)
				defer answer.Body.Close()
				text, _ := io.ReadAll(answer.Body)
				return regexp.MustCompile("after a panic: boom; in .*TestRestartOnPanic").Match(text)
			})
		})
	}
}

func TestBlockingStoreCall_FailsOnlyInAHandler(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Slaves: -1})
	for name, state := range map[string]store.Store{"cluster": store.InCluster(), "memory": store.Memory()} {
		results := make(chan error, 100)
		require.NoError(t, c.Node(0).Register(name, service.Scheduler(func(service.Env) (framework.Scheduler, error) {
			return framework.Funcs{OnSubscribed: func(ctx context.Context, s *framework.Session) error {
				store.Bind(state, s)
				create := func() {
					_, err := store.Put(ctx, state, "key", []byte("value"), store.Absent)
					results <- err
				}
				create()
				go create()
				return nil
			}}, nil
		})))
		require.ErrorContains(t, <-results, "Store.Commit")
		require.NoError(t, <-results, "the refused call has written nothing")

		require.NoError(t, c.Node(0).Register(name+"-reader", service.Scheduler(func(service.Env) (framework.Scheduler, error) {
			return framework.Funcs{OnSubscribed: func(ctx context.Context, _ *framework.Session) error {
				_, err := store.Get(ctx, state, "key")
				results <- err
				return nil
			}}, nil
		})))
		require.NoError(t, <-results, "a handler of another session may block")
	}
}
