package launcher

import (
	"context"
	"errors"
	"net"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/leader"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// WithFiles returns a context with which task.WriteFile and task.File.Open use the cluster's file
// store, as this launcher's framework. They wait while the launcher does not run, or no master leads.
func (l *Launcher) WithFiles(ctx context.Context) context.Context {
	return files.NewContext(ctx, l.fileClient())
}

func (l *Launcher) fileClient() *files.Client {
	route := files.NewRoute(func(context.Context) (string, error) {
		if s := l.anySession(); s != nil && l.running.Load() != nil {
			if leader, known := s.Master(); known {
				return leader.Address, nil
			}
		}
		return "", errors.New("the launcher is not connected to a master")
	}, func(ctx context.Context, address string) (net.Conn, error) {
		cfg := l.running.Load()
		return transport.Dialer{Network: cfg.Network, TLS: cfg.TLS, Domain: cfg.TLSDomain, Insecure: cfg.Insecure}.Dial(ctx, address, transport.HTTP)
	})
	route.DisableKeepAlives = true // nobody closes this client
	return &files.Client{Transport: route}
}

// anySession is Session, but also returns that of an instance that stands by.
func (l *Launcher) anySession() *framework.Session {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.durable != nil {
		return l.durable.session
	}
	return l.session
}

// serveFiles is the part of Run that is about files. The masters see no pins in a store outside the
// cluster, so the launcher renews what its records refer to until stop is called.
func (l *Launcher) serveFiles(ctx context.Context, cfg framework.Config) (stop func()) {
	l.running.Store(&cfg)
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	if l.durable != nil && reflect.TypeOf(l.cfg.Store) != reflect.TypeOf(store.InCluster()) {
		wg.Go(func() {
			for pause := time.Minute; ; pause = files.RenewEvery {
				select {
				case <-ctx.Done():
					return
				case <-time.After(pause):
					l.renewFiles(ctx)
				}
			}
		})
	}
	return func() { cancel(); wg.Wait() }
}

func (l *Launcher) renewFiles(ctx context.Context) {
	listed := make(chan []store.Entry, 1)
	st := l.cfg.Store
	if s := l.Session(); s != nil {
		st = leader.Guard(s, st)
	}
	st.List(queue.Prefix, func(entries []store.Entry, _ error) { listed <- entries }) // none while it stands by
	select {
	case <-ctx.Done():
	case entries := <-listed:
		var refs []offer.FileRef
		for _, e := range entries {
			files.Scan(e.Value, func(r files.Ref) { refs = append(refs, r.Text()) })
		}
		if err := l.fileClient().Renew(ctx, refs); err != nil && ctx.Err() == nil {
			l.log.Warn("failed to renew the files of stored jobs", "err", err)
		}
	}
}

func filesOf(s *job.Spec) *offer.Files {
	f := &offer.Files{Inputs: s.Inputs, Outputs: s.Outputs, Logs: s.StoreLogs, OutputsOnFailure: s.OutputsOnFailure}
	if f.Transfers() || f.OutputsOnFailure {
		return f
	}
	return nil
}

// mayReadOutput reports whether the caller may have the files that a job has left.
func (a *api) mayReadOutput(r *http.Request, j *job.Job) bool {
	o := access.Object{Framework: offer.FrameworkID(j.Framework), Task: offer.TaskID(j.ID)}
	if cfg := a.l.running.Load(); cfg != nil {
		o.FrameworkName = cfg.Name
	}
	return can(r, access.WriteJob, j.Name) || access.Can(r.Context(), access.ReadTask, o)
}

// inspectWithFiles is inspect, but keeps the references to a job's files from those who only see the job.
func (a *api) inspectWithFiles(r *http.Request) (any, error) {
	answer, err := a.inspect(r)
	if j, ok := answer.(job.Job); ok && (j.Outputs+j.Logs != "" || j.Inputs != nil) && !a.mayReadOutput(r, &j) {
		j.Outputs, j.Logs, j.Inputs = "", "", nil
		return j, err
	}
	return answer, err
}

// admitFiles checks the files of a submission, and makes it wait for the jobs whose outputs it takes.
func (a *api) admitFiles(r *http.Request, request *Request) error {
	specs := request.specs()
	if !slices.ContainsFunc(specs, queue.Spec.UsesFiles) {
		return nil
	}
	if check, ok := r.Context().Value(files.CheckKey{}).(func(context.Context) error); ok {
		if err := check(r.Context()); files.StatusOf(err) == http.StatusNotImplemented {
			return invalid("%v", err)
		} else if err != nil {
			return err
		}
	}
	own, checked := a.qualifier(r, access.ViewJob), map[string]bool{}
	for _, s := range specs {
		checked[s.ID()] = true // the caller must be allowed to write it
	}
	admit := func(f *offer.Files, after *[]string) error {
		for i := 0; f != nil && i < len(f.Inputs); i++ {
			id := own(f.Inputs[i].Job)
			if f.Inputs[i].Job = id; id == "" {
				continue
			}
			if !slices.Contains(*after, id) {
				*after = append(*after, id)
			}
			if checked[id] {
				continue
			}
			checked[id] = true
			j, err := a.permittedJob(r, access.ViewJob, id)
			if err != nil {
				return err
			}
			if !a.mayReadOutput(r, &j) {
				caller, _ := access.PrincipalFrom(r.Context())
				return &access.Denial{Principal: caller, Action: access.ReadTask, Object: access.Object{Task: offer.TaskID(id)}}
			}
		}
		return nil
	}
	for i := range request.Tasks {
		if err := admit(request.Tasks[i].Task.Files, &request.Tasks[i].After); err != nil {
			return err
		}
	}
	for k := range request.Groups {
		for _, t := range request.Groups[k].Tasks {
			if err := admit(t.Task.Files, &request.Groups[k].After); err != nil {
				return err
			}
		}
	}
	return nil
}
