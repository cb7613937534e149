package slave

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/jobfiles"
)

func published(r *repeatedFailures, connected bool) (lines []string) {
	r.publish(connected, func(p offer.Problem) { lines = append(lines, p.Code+" "+p.Message) })
	return lines
}

func TestRepeatedFailures_Transfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var repeats repeatedFailures
		route := files.NewRoute(func(context.Context) (string, error) { return "leader:1", nil },
			func(context.Context, string) (net.Conn, error) {
				time.Sleep(10 * time.Second)
				return nil, errors.New("connection reset")
			})
		store := jobfiles.Open(jobfiles.Env{Dir: t.TempDir(), Route: route, Failures: &repeats.transfers})
		defer store.Close()
		ctx, kill := context.WithCancel(t.Context())
		go func() { _, _ = store.Client("").PutBytes(ctx, files.KindFile, []byte("output")) }()
		listed := []string{"slave-transfer-failing has failed to transfer a file to or from the file store 3 times in a row: connection reset"}
		cleared := []string{"slave-transfer-failing "}

		time.Sleep(25 * time.Second)
		require.Empty(t, published(&repeats, true))
		time.Sleep(10 * time.Second)
		require.Equal(t, listed, published(&repeats, true))
		require.Empty(t, published(&repeats, true), "nothing has changed")
		require.Equal(t, cleared, published(&repeats, false), "failures without a leader do not count")

		time.Sleep(30 * time.Second)
		require.Equal(t, listed, published(&repeats, true))
		kill()
		time.Sleep(time.Minute)
		require.Equal(t, cleared, published(&repeats, true))
	})
}

func TestRepeatedFailures_Pull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r repeatedFailures
		killed, kill := context.WithCancel(t.Context())
		kill()
		for range 3 {
			require.Empty(t, published(&r, true))
			time.Sleep(time.Minute)
			_ = recordProvided(t.Context(), &r.pulls, "large", errors.New("timed out"))
			_ = recordProvided(killed, &r.pulls, "large", killed.Err())
			_ = recordProvided(t.Context(), &r.pulls, "large", offer.Refuse(offer.ReasonForbidden, "the policy is never"))
			_ = recordProvided(t.Context(), &r.pulls, "small", nil)
		}
		require.Equal(t, []string{"slave-pull-failing has failed to pull an image 3 times in a row: timed out"}, published(&r, true))
		_ = recordProvided(t.Context(), &r.pulls, "large", nil)
		require.Equal(t, []string{"slave-pull-failing "}, published(&r, true))
	})
}

func TestRepeatedFailures_SlowDownload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r repeatedFailures
		end := r.downloads.begin(&isolation.Spec{Container: "c-1", Task: "old"}, "the URIs")
		time.Sleep(slowDownload - time.Second)
		defer r.downloads.begin(&isolation.Spec{Container: "c-2", Executor: "new"}, "the URIs")()
		require.Empty(t, published(&r, true))

		time.Sleep(time.Second)
		require.Equal(t, []string{"slave-download-slow has waited over 45s for the URIs of task old"}, published(&r, true))
		end()
		require.Equal(t, []string{"slave-download-slow "}, published(&r, true))

		time.Sleep(slowDownload)
		require.Equal(t, []string{"slave-download-slow has waited over 45s for the URIs of executor new"}, published(&r, true))
	})
}
