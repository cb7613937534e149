package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var (
	taskSize     = resource.Must("cpus:0.1;mem:32")
	executorSize = resource.Must("cpus:0.1;mem:64")
)

// A scheduler stores nothing: it learns from the cluster which workers exist.
type scheduler struct {
	program string
	count   int
	out     io.Writer

	workers map[offer.TaskID]offer.SlaveID // launched, and neither ended nor unreachable
	known   bool                           // workers is complete
	polling bool
}

func newScheduler(program string, count int, out io.Writer) *scheduler {
	return &scheduler{program: program, count: count, out: out, workers: map[offer.TaskID]offer.SlaveID{}}
}

func (p *scheduler) Subscribed(_ context.Context, s *framework.Session) error {
	if !p.polling {
		p.polling = true
		s.After(0, p.poll)
	}
	if err := s.AnnounceResume([]string{"any missing workers"}, nil); err != nil {
		return err
	}

	// A slave that has yet to reach this leader may run a worker, so launch nothing until all have reported.
	p.known = false
	return s.AfterReconcile(func(_ context.Context, s *framework.Session, _ bool) error {
		p.known = true
		fmt.Fprintf(p.out, "found %d workers\n", len(p.workers))
		return p.adjust(s)
	})
}

func (p *scheduler) Offers(_ context.Context, s *framework.Session, offers []offer.Offer) error {
	for _, o := range offers {
		var err error
		if p.known && len(p.workers) < p.count {
			err = p.launch(s, o)
		} else {
			err = s.Decline([]offer.OfferID{o.ID})
		}
		if err != nil {
			return err
		}
	}
	if len(p.workers) >= p.count {
		return s.Suppress()
	}
	return nil
}

// launch starts a worker if it fits. An offer's ID is unique, and so makes a unique ID for the task.
func (p *scheduler) launch(s *framework.Session, o offer.Offer) error {
	if !o.Resources.Contains(taskSize.Add(executorSize)) {
		return s.Decline([]offer.OfferID{o.ID})
	}
	id := offer.TaskID("worker-" + o.ID)
	p.workers[id] = o.SlaveID
	own := &offer.Executor{ID: offer.ExecutorID(id), Resources: executorSize, IdleTimeout: time.Second,
		Command: &offer.Command{Value: p.program, Arguments: []string{"workers", "-executor"}}}
	task := offer.Task{ID: id, Name: "worker", Resources: taskSize, Executor: own, Endless: true}
	return s.Accept([]offer.OfferID{o.ID}, []offer.Operation{offer.Launch(task)}, framework.Refuse(offer.NoFilter))
}

func (p *scheduler) Status(_ context.Context, s *framework.Session, st offer.Status) error {
	switch st.State {
	case offer.Staging, offer.Starting, offer.Running:
		p.workers[st.TaskID] = st.SlaveID
	case offer.Error: // the launch was refused, and would be again
		fmt.Fprintf(p.out, "%s was refused: %s\n", st.TaskID, st.Message)
		s.After(time.Minute, func(_ context.Context, s *framework.Session) error {
			delete(p.workers, st.TaskID)
			return p.adjust(s)
		})
	default:
		delete(p.workers, st.TaskID)
	}
	return p.adjust(s)
}

// adjust asks for offers if workers are missing, and kills the surplus after a slave has returned.
func (p *scheduler) adjust(s *framework.Session) error {
	if !p.known {
		return nil
	}
	if len(p.workers) < p.count {
		return s.Revive()
	}
	for _, id := range slices.Sorted(maps.Keys(p.workers))[p.count:] {
		if err := s.Kill(id, p.workers[id]); err != nil {
			return err
		}
	}
	return nil
}

// poll asks each worker for its count every second. Messages may be lost.
func (p *scheduler) poll(_ context.Context, s *framework.Session) error {
	s.After(time.Second, p.poll)
	for _, id := range slices.Sorted(maps.Keys(p.workers)) {
		if err := s.Message(p.workers[id], offer.ExecutorID(id), []byte("count?")); err != nil {
			return err
		}
	}
	return nil
}

func (p *scheduler) Message(_ context.Context, _ *framework.Session, _ offer.SlaveID, executor offer.ExecutorID, data []byte) {
	fmt.Fprintf(p.out, "%s has counted %.20q\n", executor, data)
}
