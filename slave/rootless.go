package slave

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/host/supervisor"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/namespace"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// namespaceIsolator makes the namespace isolator. Without root, file modes do not keep tasks from the
// slave's files, so those are hidden.
func (s *Slave) namespaceIsolator() (isolation.Isolator, error) {
	cfg := s.cfg.Namespace
	cfg.Sandboxes, cfg.Volumes = filepath.Join(s.workDir.Path, "slaves"), filepath.Join(s.workDir.Path, "volumes")
	cfg.Executors = filepath.Join(s.cfg.RuntimeDir, executorDir)
	if os.Geteuid() == 0 {
		return namespace.New(cfg)
	}
	if p := s.cfg.Process; p.AllowPrivileges || len(p.Capabilities) > 0 {
		return nil, errors.New("namespace: tasks can read the user's files and signal the slave, because it is not root and " +
			"grants capabilities or setuid programs, which a user namespace would void")
	}
	cfg.Hidden = slices.Clone(cfg.Hidden)
	for _, dir := range []string{s.workDir.Path, s.cfg.RuntimeDir, s.cfg.memoryDir(), s.cfg.image().Store.Dir, s.cfg.fetch().Cache} {
		if filepath.IsAbs(dir) && !strings.HasPrefix(dir, s.workDir.Path+sep) {
			cfg.Hidden = append(cfg.Hidden, filepath.Clean(dir))
		}
	}
	for _, dir := range filepath.SplitList(s.cfg.Process.Path) {
		if dir = filepath.Clean(dir); filepath.IsAbs(dir) && dir != sep && !slices.Contains(filepath.SplitList(process.DefaultPath), dir) {
			cfg.ShownReadOnly = append(slices.Clip(cfg.ShownReadOnly), dir)
		}
	}
	return namespace.New(cfg)
}

// checkRootless reports why a slave without root cannot add iso to the isolators before it.
func (s *Slave) checkRootless(ctx context.Context, before isolation.Chain, iso isolation.Isolator) error {
	if iso.Name() == "image" && !slices.Contains(before.Enforces(), isolation.FeatureRootfs) {
		s.images = nil
		return errors.New("image: needs root or the namespace isolator")
	}
	private, ok := iso.(*namespace.Isolator)
	if !ok || !supervisor.Entered() { // without Supervise, Run is about to fail anyway
		return nil
	}
	// A host can allow user namespaces and still refuse a mount in one, as a container with a
	// masked /proc does. Tasks must then run without.
	if err := workdir.MakeDirs(s.cfg.RuntimeDir); err != nil {
		return err
	}
	runner := supervisor.New(supervisor.Config{Dir: s.cfg.RuntimeDir, Logger: s.cfg.Logger})
	defer runner.Close()
	if ev := s.trial(ctx, runner, isolation.Chain{before[0], iso}); lastingFailure(ev) && !lacksShell(ev) {
		return fmt.Errorf("namespace: tasks can read the user's files and signal the slave, because it is not root and "+
			"a trial launch in a user namespace failed: %s", ev.Message)
	}
	if paths := private.PrivatePaths(); len(paths) > 0 {
		s.cfg.Logger.Info("hiding the user's files from tasks; --show-path or Namespace.Shown shows a path", "hidden", strings.Join(paths, ","))
	}
	return nil
}
