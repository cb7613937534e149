package controller

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A job waits for the whole slave of an object's task. It gets it only when the object is deleted.
func TestKeptRoom_ThroughReplacementAndCrashes(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	s.apply("web", script{Keys: []string{"old"}})
	s.await("web", tally{Ready: 1})
	l, err := launcher.New(launcher.Config{})
	require.NoError(t, err)
	batch := s.Start(framework.Config{Name: "batch"}, l)
	for i := range s.Slaves() {
		require.NoError(t, l.Submit(launcher.Task{Task: offer.Task{ID: offer.TaskID(fmt.Sprint("job", i)),
			Resources: resource.Must("cpus:4;mem:32"), Command: &offer.Command{Value: "work"}}}))
	}
	s.Run(5 * time.Second)

	s.apply("web", script{})
	s.Run(10 * time.Second)
	s.apply("web", script{Keys: []string{"new"}, Command: "crash"})
	s.Until(30*time.Second, func() bool { return len(s.f.Processes()) >= 4 })
	require.Len(t, batch.Processes(), s.Slaves()-1)

	s.remove("web", DeleteOptions{})
	s.Until(time.Minute, func() bool { return len(batch.Processes()) == s.Slaves() })
}
