package slave

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/slavehttp"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/proto/mesosjson"
	"github.com/meros-project/meros/offer"
)

// withTaskState answers tasks' requests for /state under Config.MesosCompat, because executors such
// as Toil's die without it. They see the slave's identity, and nothing about any framework.
func (s *Slave) withTaskState(isTask func(*http.Request) bool, next http.Handler) http.Handler {
	if !s.cfg.MesosCompat {
		return next
	}
	state := mesosjson.Below("/slave(1)", slavehttp.New(slavehttp.Source{
		Master: func() string { return "" }, Made: time.Now(), Version: mesosjson.MesosVersion,
		View: func(context.Context) *slavecore.View {
			return &slavecore.View{Slave: offer.Slave{ID: s.ID(), Hostname: s.cfg.Hostname}}
		},
	}))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.TrimPrefix(r.URL.Path, "/slave(1)") == "/state" && isTask(r) {
			state.ServeHTTP(w, r)
		} else {
			next.ServeHTTP(w, r)
		}
	})
}

// fromTask reports whether a request in plain HTTP may be a task's.
func fromTask(r *http.Request) bool {
	refusal, ok := r.Context().Value(callerKey{}).(func() string)
	return ok && r.TLS == nil && refusal() != ""
}
