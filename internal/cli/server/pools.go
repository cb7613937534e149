package server

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/base/shareddir"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/host/mountns"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/master/pool/command"
	"github.com/meros-project/meros/master/pool/local"
)

const localName = "local"

// providerFlags are the only place that names programs for a master to run.
type providerFlags struct {
	programs []string
	timeout  time.Duration
	localDir string
}

func (f *providerFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringArrayVar(&f.programs, "pool-provider", nil, "`NAME=PROGRAM` that adds and removes the machines of pools with this provider; repeatable; none by default")
	flags.DurationVar(&f.timeout, "pool-provider-timeout", command.DefaultTimeout, "how long one call of a --pool-provider may take")
	flags.StringVar(&f.localDir, "pool-local", "", "`directory` for the provider local, whose machines are slave processes on this host; none by default")
}

// configure adds the providers. Private are the master's directory and then its other files, or empty.
func (f *providerFlags) configure(cfg *master.Config, insecure bool, private ...string) error {
	if f.timeout < time.Second || f.timeout > 2*time.Minute {
		return cmdutil.BadFlag("pool-provider-timeout", f.timeout.String(), "must be from 1s to 2m")
	}
	cfg.Providers = map[string]pool.Provider{}
	for _, text := range f.programs {
		name, program, _ := strings.Cut(text, "=")
		name = strings.ToLower(name)
		if name == "" || name == localName || cfg.Providers[name] != nil || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
			return cmdutil.BadFlag("pool-provider", text, "must be NAME=PROGRAM, with a name of letters, digits and dashes that is used once and is not local")
		}
		path, err := exec.LookPath(program)
		if err != nil {
			return cmdutil.BadFlag("pool-provider", text, "must be NAME=PROGRAM, with a program that this user can run")
		}
		cfg.Providers[name] = command.Provider{Command: []string{path}, Timeout: f.timeout}
	}
	if f.localDir == "" {
		return nil
	}
	if os.Geteuid() != 0 && mountns.Detect() != nil {
		return cmdutil.BadFlag("pool-local", f.localDir, "needs root or user namespaces, to hide the master's files from tasks")
	}
	p, err := localProvider(f.localDir, private...)
	if insecure {
		p.Command = append(p.Command, "--insecure")
	}
	cfg.Providers[localName] = p
	return err
}

// localProvider starts this program as slaves. Without root, their tasks have the master's user, and so
// must not see its files or the other slaves'.
func localProvider(dir string, private ...string) (local.Provider, error) {
	program, err := os.Executable()
	p := local.Provider{Dir: dir, Command: []string{program, "slave"}}
	if os.Geteuid() == 0 || mountns.Detect() != nil {
		return p, err
	}
	err = errors.Join(err, os.MkdirAll(dir, 0o711), os.MkdirAll(private[0], 0o700)) // only what exists can be hidden
	for _, path := range append(private, dir) {
		abs, _ := filepath.Abs(path)
		st, missing := shareddir.Glance(abs)
		isFileOrDir := missing == nil && (st.IsDir() || st.Mode().IsRegular()) // not /dev/stdout
		if path != "" && (isFileOrDir || shareddir.IsSilent(missing)) {
			p.Command = append(p.Command, "--hide-path="+abs)
		}
	}
	return p, err
}
