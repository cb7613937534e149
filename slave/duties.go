package slave

import (
	"context"
	"errors"

	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/slave/internal/reclaim"
)

// duties lists what runs beside the loop, each on a goroutine until its context ends. A duty passes
// its problems to s.report. What it needs on the host is opened, in order, by Slave.open.
func (s *Slave) duties() []func(context.Context) {
	return []func(context.Context){
		func(ctx context.Context) {
			s.start.Run(ctx, s.cfg.Detector, "the Meros slave has not registered yet; it keeps trying")
		},
		s.runCollector,
		func(ctx context.Context) { s.running.run(ctx, s.cfg.Logger) },
		s.watchCertificate,
		func(ctx context.Context) { watchGossip(ctx, s.cfg.Detector, s.masterAddress, s.report.SetProblem) },
		s.watchSpace,
		s.volumes.WatchTrash,
		s.volumes.WatchLeftBehind,
		s.volumes.WatchVanished,
		s.watchWrites,
		s.probeDisk,
		s.watchClosedDirs,
		s.network.WatchFirewall,
		s.watchGPUs,
		func(ctx context.Context) { s.lending.run(ctx, s.report) },
		s.network.WatchResolvConf,
		s.repeatTrials,
		s.watchSupervisors,
		s.watchProgress,
		s.network.WatchBridge,
		s.network.WatchListeners,
		s.network.ServeNames,
		s.network.RunFilter,
		func(ctx context.Context) { s.sampler.Run(ctx, s.runners.useMeter(ctx), s.view) },
		s.history.Maintain,
		s.functionLogs.Run,
		s.history.AnswerQueries,
		func(ctx context.Context) { s.uplink.WatchMasters(ctx, s.ID) },
		func(ctx context.Context) { reclaim.Watch(ctx, s.cfg.ReclaimNotice, s.cfg.Logger, s.report) },
	}
}

// servers lists the duties whose failure ends the slave.
func (s *Slave) servers() []func(context.Context) error {
	servers := []func(context.Context) error{s.connect, s.serveHTTP, s.serveTunnels, s.serveExecutors}
	for _, ln := range s.executorAPI.listeners {
		servers = append(servers, func(ctx context.Context) error {
			return transport.ServeHTTP(ctx, ln, s.executorAPI.handler, nil, nil, s.cfg.Logger)
		})
	}
	return servers
}

// startDuties starts the journal's writer, the duties and the servers. cancel ends ctx.
func (s *Slave) startDuties(ctx context.Context, cancel context.CancelCauseFunc) {
	s.prober = s.newProber(ctx)
	s.wg.Go(s.journal.Run)
	for _, run := range s.duties() {
		s.wg.Go(func() { run(ctx) })
	}
	for _, serve := range s.servers() {
		s.wg.Go(func() {
			if err := serve(ctx); err != nil {
				cancel(err)
			}
		})
	}
}

// stopDuties ends what startDuties began, and waits for it. The loop has ended.
func (s *Slave) stopDuties(cancel context.CancelCauseFunc) error {
	s.master.finish()
	cancel(nil)
	s.fileStore.Stop()
	err := errors.Join(s.runners.close(), s.journal.Stop())
	s.prober.Wait()
	s.wg.Wait()
	return err
}
