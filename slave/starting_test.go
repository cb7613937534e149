package slave

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
)

// A program's own server may call the handler while Run starts. This is for the race detector.
func TestHandler_WhileTheSlaveStarts(t *testing.T) {
	t.Parallel()
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)

	var callers sync.WaitGroup
	callEveryRoute := func(s *Slave) {
		for pattern := range s.routes() {
			method, path, hasMethod := strings.Cut(pattern, " ")
			if !hasMethod {
				method, path = http.MethodPost, pattern
			}
			callers.Go(func() {
				w := httptest.NewRecorder()
				s.Handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, path, nil))
				assert.NotEqual(t, http.StatusInternalServerError, w.Code, pattern)
			})
		}
	}
	startSlave(t, Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: network}, callEveryRoute)
	take(t, "a registration", m.register)
	callers.Wait()
}
