package httpguard

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/meros-project/meros/offer/access"
)

const reauthenticateEvery = 2 * time.Second

// Reauthenticate ends a long request, such as an event stream or a session, once its credentials
// have expired or been revoked. An outage of the masters ends nothing.
func Reauthenticate(a access.Authenticator, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS == nil && r.Header.Get("Authorization") == "" {
			next.ServeHTTP(w, r)
			return
		}
		ctx, cancel := context.WithCancel(r.Context())
		again, done := r.Clone(ctx), make(chan struct{})
		watch := time.AfterFunc(reauthenticateEvery, func() {
			defer close(done)
			for ctx.Err() == nil {
				if _, err := a.Authenticate(again); err != nil && !errors.Is(err, access.ErrUnavailable) && ctx.Err() == nil {
					cancel()
					control := http.NewResponseController(w) // wakes a handler that reads or writes
					_, _ = control.SetReadDeadline(time.Now()), control.SetWriteDeadline(time.Now())
				}
				select {
				case <-ctx.Done():
				case <-time.After(reauthenticateEvery):
				}
			}
		})
		defer func() {
			if cancel(); !watch.Stop() {
				<-done
			}
		}()
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}
