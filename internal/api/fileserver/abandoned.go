package fileserver

import "context"

// abortAbandoned has a bucket discard the uploads that earlier leaders left unfinished. A failure is
// a problem but does not stop a collection, since the keys may only lack these permissions.
func (s *Server) abortAbandoned(ctx context.Context) {
	bucket, ok := s.cfg.Store.(interface {
		AbortAbandoned(ctx context.Context, prefix string) (refused int, err error)
	})
	if !ok {
		return
	}
	refused, err := bucket.AbortAbandoned(ctx, s.storeKey(""))
	if ctx.Err() != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.abortErr = err
	s.unaborted = refused
}
