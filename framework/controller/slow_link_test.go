package controller

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/offer/access"
)

func TestHTTP_SlowBodyLeavesTimeForTheAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		body, sender := io.Pipe()
		go func() {
			defer sender.Close()
			for range 3 {
				time.Sleep(requestTimeout / 2)
				_, _ = io.WriteString(sender, strings.Repeat(" ", 16<<10))
			}
			_, _ = io.WriteString(sender, "{}")
		}()
		answer := httptest.NewRecorder()
		new(api).route(access.ViewObject, func(x exchange) error {
			require.NoError(t, x.decodeBody(new(struct{})))
			return x.finish(http.StatusOK, struct{}{}, x.ctx.Err())
		})(answer, httptest.NewRequest(http.MethodPut, "/", body))
		require.Equal(t, http.StatusOK, answer.Code, answer.Body.String())
	})
}

// A slowLeader works through the copies of all requests in turn.
type slowLeader struct {
	each      time.Duration
	busyUntil time.Time
}

func (l *slowLeader) send(_ controllercore.Request, replies chan<- controllercore.Reply) (forget func()) {
	l.busyUntil = time.Now().Add(max(time.Until(l.busyUntil), 0) + l.each)
	time.AfterFunc(time.Until(l.busyUntil), func() { offerReply(replies, controllercore.Reply{}) })
	return func() {}
}

func TestClient_CopiesDoNotBuryASlowLeader(t *testing.T) {
	const each = 2 * time.Second
	for size, most := range map[int]time.Duration{250_000: each, 0: 25 * each} {
		synctest.Test(t, func(t *testing.T) {
			c := leaderClient{instance: &slowLeader{each: each}}
			for range 13 {
				began := time.Now()
				_, err := c.call(t.Context(), controllercore.Request{Spec: make([]byte, size)})
				require.NoError(t, err)
				require.LessOrEqual(t, time.Since(began), most)
			}
		})
	}
}
