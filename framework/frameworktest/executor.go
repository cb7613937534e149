package frameworktest

import (
	"context"
	"errors"
	"time"

	"github.com/meros-project/meros/framework/executor"
	"github.com/meros-project/meros/framework/internal/executorhost"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
)

// An executorProcess is one start of a user's executor.
type executorProcess struct {
	user     executor.Executor
	session  *executor.Session
	policies map[offer.TaskID]offer.KillPolicy
}

func startExecutor(cfg Config, info offer.Executor, host *sim.ExecutorHost) sim.ExecutorProgram {
	if cfg.NewExecutor == nil {
		return nil
	}
	p := executorProcess{cfg.NewExecutor(plain.Clone(info)), &executor.Session{}, map[offer.TaskID]offer.KillPolicy{}}
	if p.user == nil {
		return nil
	}
	executorhost.Bind(p.session, loudHost{host})
	return p.handle
}

func (p executorProcess) handle(m message.Message) error {
	ctx := context.Background()
	switch m := plain.Clone(m).(type) {
	case *message.ExecutorLaunch:
		return p.launch(ctx, m)
	case *message.ExecutorKill:
		policy := p.policies[m.Task]
		if m.Policy != nil {
			policy = *m.Policy
		}
		return p.user.Kill(ctx, p.session, m.Task, policy)
	case *message.ExecutorMessage:
		if x, ok := p.user.(executor.Messenger); ok {
			return x.Message(ctx, p.session, m.Data)
		}
	case *message.ExecutorStop:
		if x, ok := p.user.(executor.Shutdowner); ok {
			return x.Shutdown(ctx, p.session)
		}
	}
	return nil
}

func (p executorProcess) launch(ctx context.Context, m *message.ExecutorLaunch) error {
	for _, t := range m.Tasks {
		p.policies[t.ID] = t.Kill
	}
	if x, ok := p.user.(executor.GroupLauncher); ok && m.Group && len(m.Tasks) > 0 {
		return x.LaunchGroup(ctx, p.session, m.Tasks)
	}
	for _, t := range m.Tasks {
		if err := p.user.Launch(ctx, p.session, t); err != nil {
			return err
		}
	}
	return nil
}

// A loudHost lets a panic in a timer fail the test, like one in a method.
type loudHost struct{ *sim.ExecutorHost }

func (h loudHost) After(d time.Duration, do func() error) {
	h.ExecutorHost.After(d, func() error {
		err := do()
		if errors.Is(err, executor.ErrPanic) {
			panic(err)
		}
		return err
	})
}
