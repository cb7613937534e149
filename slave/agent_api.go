package slave

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/meros-project/meros/internal/api/metrics"
	"github.com/meros-project/meros/internal/api/slavehttp"
	"github.com/meros-project/meros/internal/proto/stream"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/reply"
)

func (s *Slave) newAgentHandler(source slavehttp.Source) http.Handler {
	return slavehttp.NewAgentAPI(slavehttp.Agent{
		Source:            source,
		Metrics:           func(ctx context.Context) map[string]float64 { return metrics.OfMesos(s.gatherMetrics(ctx)) },
		Flags:             s.flags(),
		Verbose:           func(ctx context.Context) bool { return s.cfg.Logger.Enabled(ctx, slog.LevelDebug) },
		Containers:        func(ctx context.Context) ([]slavehttp.Container, error) { return s.measureContainers(ctx, "") },
		OpenFile:          s.files.OpenRegular,
		ListDir:           s.files.ListDir,
		ObjectOfPath:      s.objectOfPath,
		ObjectOfContainer: s.objectOfContainer,
		OpenSession:       s.openAgentSession,
	})
}

// flags returns the settings for GET_FLAGS, under Mesos' names where it has them.
func (s *Slave) flags() map[string]string {
	return map[string]string{
		"hostname":     s.cfg.Hostname,
		"master":       strings.Join(s.cfg.Masters, ","),
		"work_dir":     s.cfg.WorkDir,
		"resources":    s.cfg.Resources.String(),
		"advertise":    s.cfg.Advertise,
		"tls":          strconv.FormatBool(s.cfg.TLS != nil),
		"mesos_compat": strconv.FormatBool(s.cfg.MesosCompat),
	}
}

// openAgentSession opens a session under the same switch and limits as stream.SessionPath.
func (s *Slave) openAgentSession(ctx context.Context, spec slavehttp.SessionSpec) (slavehttp.Session, error) {
	switch {
	case !s.cfg.Sessions:
		return nil, reply.Error(http.StatusForbidden, errSessionsAreOff)
	case s.serving.Load() == nil:
		return nil, errNotRunning
	case spec.Container == "" || len(s.live.all(spec.Container)) == 0:
		return nil, reply.Error(http.StatusNotFound, "no such container runs here")
	case !s.sessions.enter(spec.Container):
		return nil, reply.Error(http.StatusTooManyRequests, errTooManySessions.Error())
	}
	leave := sync.OnceFunc(func() { s.sessions.leave(spec.Container) })
	req := &stream.SessionRequest{Attach: &isolation.AttachSpec{Stdin: spec.Stdin}}
	if spec.Command != nil {
		req = &stream.SessionRequest{Exec: &isolation.ExecSpec{Command: *spec.Command, Terminal: spec.Terminal, Stdin: spec.Stdin}}
	}
	session, got, err := s.startSession(ctx, spec.Container, req, spec.Stdout, spec.Stderr)
	if err == nil && spec.Stdin && !got.Stdin {
		_ = session.Close()
		_, _ = session.Wait()
		err = errors.New("the container's standard input is not open")
	}
	if err == nil {
		return countedSession{session, leave}, nil
	}
	leave()
	status := http.StatusBadRequest
	switch {
	case errors.Is(err, isolation.ErrNotRunning):
		status = http.StatusNotFound
	case errors.Is(err, isolation.ErrTooMany):
		status = http.StatusTooManyRequests
	}
	return nil, reply.Error(status, oneLine(err))
}

// A countedSession counts against the limits on sessions until it has ended.
type countedSession struct {
	isolation.Session
	leave func()
}

func (c countedSession) Wait() (offer.Exit, error) {
	defer c.leave()
	return c.Session.Wait()
}
