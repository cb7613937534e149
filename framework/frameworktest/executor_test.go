package frameworktest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/executor"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/offer"
)

const alphabet = "abcdefghijklmnopqrstuvwxyz"

// A speller reports each letter in a status of its own, and ends its task at once.
type speller struct{ executor.Executor }

func (speller) Launch(_ context.Context, s *executor.Session, t offer.Task) error {
	for _, letter := range []byte(alphabet) {
		if err := s.Update(offer.Status{TaskID: t.ID, State: offer.Running, Data: []byte{letter}}); err != nil {
			return err
		}
	}
	return s.Update(offer.Status{TaskID: t.ID, State: offer.Finished})
}

func TestExecutor_UpdatesKeepTheirOrder(t *testing.T) {
	c := frameworktest.New(t, frameworktest.Config{Slaves: 1, Faults: frameworktest.Calm,
		NewExecutor: func(offer.Executor) executor.Executor { return speller{} }})
	var heard string
	var launched, finished bool
	c.Start(framework.Config{Name: "spelling"}, framework.Funcs{
		OnOffers: func(_ context.Context, s *framework.Session, offers []offer.Offer) error {
			if launched {
				return s.Decline(framework.IDs(offers))
			}
			launched = true
			t := offer.Task{ID: "t", Resources: each, Executor: &offer.Executor{ID: "speller", Function: "speller", Resources: each}}
			return s.Accept(framework.IDs(offers), []offer.Operation{offer.Launch(t)})
		},
		OnStatus: func(_ context.Context, _ *framework.Session, st offer.Status) error {
			heard += string(st.Data)
			finished = st.State == offer.Finished
			return nil
		},
	})
	c.Until(time.Minute, func() bool { return finished })
	require.Equal(t, alphabet, heard)
}
