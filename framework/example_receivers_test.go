package framework_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/offer"
)

// An observer is a scheduler that also hears what is not a task's status.
type observer struct{ framework.Funcs }

func (observer) Message(_ context.Context, _ *framework.Session, _ offer.SlaveID, from offer.ExecutorID, data []byte) {
	log.Printf("%s says %q", from, data) // may be lost or duplicated
}

func (observer) Failed(_ context.Context, _ *framework.Session, slave offer.SlaveID, executor offer.ExecutorID, exit *offer.Exit) {
	if executor == "" {
		log.Print("lost the slave ", slave)
		return
	}
	log.Printf("%s has ended: %v", executor, exit)
}

func (observer) OperationStatus(_ context.Context, _ *framework.Session, st offer.OperationStatus) error {
	log.Printf("operation %s: %v", st.ID, st.State)
	return nil // acknowledges it
}

func (observer) Refused(_ context.Context, _ *framework.Session, refusal *offer.Refusal) {
	log.Print("the master refused a call: ", refusal.Message)
}

// A session looks for optional methods at run time. An interface of them catches a misspelled one.
func ExampleMessageReceiver() {
	var scheduler interface {
		framework.Scheduler
		framework.MessageReceiver
		framework.FailureReceiver
		framework.OperationReceiver
		framework.ErrorReceiver
	} = observer{}
	cfg := framework.Config{Name: "observer", Masters: []string{"127.0.0.1:5050"}}
	log.Print(framework.Run(context.Background(), cfg, scheduler))
}

// A greeter hears from the other instances of its framework.
type greeter struct{ framework.Funcs }

func (greeter) Started(context.Context, *framework.Session) { log.Print("leading or standing by") }

func (greeter) InstanceMessage(_ context.Context, s *framework.Session, from framework.Instance, data []byte) {
	if from == framework.LeadingInstance {
		log.Printf("the leader answers %q", data)
	} else if err := s.MessageInstance(from, []byte("hello")); err != nil {
		log.Print(err)
	}
}

// The leader answers what stand-by instances send to LeadingInstance. Delivery is best effort.
func ExampleInstanceReceiver() {
	var _ framework.InstanceReceiver = greeter{}
	log.Print("bytes of a message, at most: ", framework.MaxInstanceMessage)
	cfg := framework.Config{Name: "greeter", StandBy: true, Masters: []string{"127.0.0.1:5050"}}
	log.Print(framework.Run(context.Background(), cfg, greeter{}))
}

// One program runs both as a task of the cluster and on a developer's machine.
func ExampleFromEnvironment() {
	ctx := context.Background()
	cfg, err := framework.FromEnvironment(ctx, framework.Config{Name: "mine"})
	if errors.Is(err, framework.ErrNoPrincipal) {
		cfg.Masters = []string{"127.0.0.1:5050"}
	} else if err != nil {
		log.Fatal(err)
	}
	log.Print(framework.Run(ctx, cfg, framework.Funcs{}))
}

// Capabilities replace the defaults, so add to them.
func ExampleConfig_defaults() {
	cfg := framework.Config{Capabilities: framework.DefaultCapabilities | offer.GPUResources}
	fmt.Println("still partition-aware:", cfg.Capabilities&offer.PartitionAware != 0)
	fmt.Println("FailoverTimeout:", framework.DefaultFailoverTimeout)
	fmt.Println("with StandBy:", framework.DefaultStandByFailoverTimeout)
	// Output:
	// still partition-aware: true
	// FailoverTimeout: 1m0s
	// with StandBy: 168h0m0s
}
