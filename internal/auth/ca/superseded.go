package ca

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// supersededWait is how long a silent master delays the start of another. It does not bound the whole
// call, or a slow link or name server would let a replaced master start.
const supersededWait = 3 * time.Second

var errSuperseded = errors.New("this master is from before a restore, and no member of the restored cluster")

// SetTokenMasters names the masters that CheckNotSuperseded asks. Call it before a master uses id.
func (id *Identity) SetTokenMasters(masters []string) { id.tokenMasters = masters }

// CheckNotSuperseded returns an error if a master of the join token says that a restore has replaced
// the master at self. A restored cluster that has resumed says so with ErrRevoked. Silence, or an
// answer that this CA does not certify, is no error.
func (id *Identity) CheckNotSuperseded(ctx context.Context, self string) error {
	client := NewClient(id.TLS())
	defer client.Close()
	objections := make([]error, len(id.tokenMasters))
	var asking sync.WaitGroup
	for i, master := range id.tokenMasters {
		if master != self {
			asking.Go(func() { objections[i] = client.objectionOf(ctx, master) })
		}
	}
	asking.Wait()
	return cmp.Or(objections...)
}

func (c Client) objectionOf(ctx context.Context, master string) error {
	var trust Trust
	err := c.call(ctx, supersededWait, http.MethodGet, master, TrustPath+"?after=0", nil, &trust)
	switch refusal, refused := errors.AsType[*StatusError](err); {
	case refused && refusal.Code == revokedCode:
		return fmt.Errorf("master %s answers: %w", master, ErrRevoked)
	case err == nil && trust.CallerSuperseded:
		return fmt.Errorf("master %s answers: %w", master, errSuperseded)
	}
	return nil
}
