package slave

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/httpguard"
	"github.com/meros-project/meros/internal/api/slavehttp"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/proto/mesosjson"
	"github.com/meros-project/meros/internal/proto/stream"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/slave/internal/reply"
)

// routes returns the handlers by pattern. Those without a check here authorize each call or object.
func (s *Slave) routes() map[string]http.HandlerFunc {
	source := slavehttp.Source{View: s.visibleView, Master: s.masterAddress, Made: time.Now(), Version: s.cfg.Version}
	if s.cfg.MesosCompat {
		source.Version = mesosjson.MesosVersion
	}
	shown := slavehttp.New(source).ServeHTTP
	routes := map[string]http.HandlerFunc{
		"GET /health":             s.health,
		"GET /metrics":            needs(access.ViewMetrics, s.metrics),
		"GET /ready":              s.serveReady,
		"GET /metrics/snapshot":   needs(access.ViewMetrics, s.metricsOfMesos),
		"GET /files/read":         s.needsPath(s.files.InSandboxOfTask(s.files.ServeRead)),
		"GET /files/browse":       s.needsPath(s.files.InSandboxOfTask(s.files.ServeBrowse)),
		"GET /files/download":     s.needsPath(s.files.InSandboxOfTask(s.files.ServeDownload)),
		"GET /files/follow":       s.needsPath(s.files.InSandboxOfTask(s.files.ServeFollow)),
		"GET /volumes":            needs(access.ViewCluster, s.volumes.ServeList),
		"GET /volumes/archive":    s.whileRunning(s.volumes.SaveHandler()),
		"PUT /volumes/archive":    s.whileRunning(s.volumes.RestoreHandler()),
		"GET /containers":         needs(access.ViewCluster, s.containers),
		"GET /monitor/statistics": needs(access.ViewCluster, s.containers),
		"GET /state":              needs(access.ViewCluster, shown),
		"GET /version":            needs(access.ViewCluster, shown),

		"GET /volumes/trash/archive":  s.whileRunning(s.volumes.SaveEntryHandler()),
		"POST /volumes/trash/recover": s.whileRunning(s.volumes.RecoverHandler()),
		"DELETE /volumes/trash":       s.whileRunning(s.volumes.PurgeHandler()),

		"POST " + stream.SessionPath:  s.serveSession,
		"POST " + slavehttp.AgentPath: s.newAgentHandler(source).ServeHTTP,
		slavehttp.ExecutorPath:        s.executorAPI.handler.ServeHTTP,
	}
	for _, question := range clusterPaths {
		routes["GET "+question] = needs(access.ViewCluster, s.redirectToLeader)
	}
	return routes
}

// whileRunning wraps a handler that needs the work directory, which only Run opens.
func (s *Slave) whileRunning(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if s.serving.Load() == nil {
			reply.Fail(w, errNotRunning)
			return
		}
		next(w, r)
	}
}

// serveReady does not follow the connection: an election must not make every slave unready.
func (s *Slave) serveReady(w http.ResponseWriter, _ *http.Request) {
	select {
	case <-s.ready:
	default:
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

func (s *Slave) newHandler() http.Handler {
	s.initCallers()
	mux, routes := http.NewServeMux(), s.routes()
	for pattern, handler := range routes {
		mux.Handle(pattern, handler)
	}
	mux.Handle("/slave(1)"+slavehttp.ExecutorPath, routes[slavehttp.ExecutorPath])
	mux.Handle("POST /slave(1)"+slavehttp.AgentPath, routes["POST "+slavehttp.AgentPath])
	handler := refuseDryRuns(mesosjson.Below("/slave(1)", mux))
	if s.cfg.MesosCompat {
		handler = mesosjson.WithJSONP(handler)
	}
	return s.withMetrics(handler)
}

func refuseDryRuns(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := httpguard.CheckDryRun(r, httpguard.PeekCall(r)); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (s *Slave) secureListener() bool {
	t := s.cfg.TLS
	return t != nil && (len(t.Certificates) > 0 || t.GetCertificate != nil)
}

// serveHTTP serves the handler until ctx ends.
func (s *Slave) serveHTTP(ctx context.Context) error {
	if s.listener == nil {
		return nil
	}
	s.lookUpTaskUser()
	return s.serveAPI(ctx, s.listener, s.handler)
}

// serveAPI serves api behind TLS and the checks of callers, until ctx ends.
func (s *Slave) serveAPI(ctx context.Context, ln net.Listener, api http.Handler) error {
	if s.secureListener() {
		cfg := s.cfg.TLS.Clone()
		cfg.NextProtos = []string{"h2", "http/1.1"}
		cfg.MinVersion = cmp.Or(cfg.MinVersion, tls.VersionTLS12)
		if ca.Of(cfg) != nil { // a token will do
			cfg.ClientAuth = tls.VerifyClientCertIfGiven
		}
		ln = transport.ListenTLS(ln, cfg)
	}
	guard := httpguard.Config{Hosts: []string{s.cfg.Advertise, s.cfg.Hostname}, Streams: isStream}
	handler := httpguard.Wrap(guard, s.withTaskState(fromTask, keepTasksOut(s.authenticate(api))))
	if err := transport.ServeHTTP(ctx, ln, handler, s.withCaller, nil, s.cfg.Logger); err != nil {
		return fmt.Errorf("slave: serve HTTP: %w", err)
	}
	return nil
}

func isStream(r *http.Request) bool {
	kind := r.Header.Get("Content-Type")
	return kind == stream.SessionType || strings.HasPrefix(kind, "application/recordio") || r.Method == http.MethodPut && r.URL.Path == "/volumes/archive"
}
