package framework_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/offer"
)

type listener struct {
	framework.Funcs
	started int
	heard   []string
}

func (l *listener) Started(context.Context, *framework.Session) { l.started++ }

func (l *listener) InstanceMessage(_ context.Context, _ *framework.Session, _ framework.Instance, data []byte) {
	l.heard = append(l.heard, string(data))
}

// Messages pass between the instances of one framework, and never reach another's.
func TestMessageInstance(t *testing.T) {
	t.Parallel()
	c := frameworktest.New(t, frameworktest.Config{})
	var all [4]listener
	var sessions []*framework.Session
	for i, name := range []string{"ours", "ours", "theirs", "theirs"} {
		sessions = append(sessions, c.Start(framework.Config{Name: name, StandBy: true}, &all[i]).Session())
		c.Run(10 * time.Second)
		require.Equal(t, 1, all[i].started)
	}
	require.NoError(t, sessions[1].MessageInstance(framework.LeadingInstance, []byte("up")))
	for to := range framework.Instance(200) { // every connection that the master has
		require.NoError(t, sessions[0].MessageInstance(to, []byte("down")))
	}
	c.Run(time.Second)
	require.Equal(t, []string{"up"}, all[0].heard)
	require.Equal(t, []string{"down"}, all[1].heard)
	require.Empty(t, append(all[2].heard, all[3].heard...))

	err := sessions[1].MessageInstance(framework.LeadingInstance, make([]byte, framework.MaxInstanceMessage+1))
	require.ErrorIs(t, err, &offer.Refusal{Reason: offer.ReasonTooLarge})
}
