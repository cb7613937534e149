package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/web"
	"github.com/meros-project/meros/internal/api/httpguard"
	"github.com/meros-project/meros/internal/api/review"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
)

// serviceFlags are those of the frameworks that the program brings along.
type serviceFlags struct {
	master    cmdutil.MasterFlags
	log       cmdutil.LogFlags
	creds     credentialFlags
	audit     auditFlags
	http      string
	advertise string
	hostname  string
	store     string
	name      string
	role      string
	user      string
	failover  time.Duration
	origins   []string
	hosts     []string
}

func (f *serviceFlags) add(cmd *cobra.Command, name, port string) {
	flags := cmd.Flags()
	flags.StringVar(&f.http, "http", "127.0.0.1:"+port, "`HOST:PORT` to serve the REST interface on; with --tls-ca it speaks HTTPS, and callers need a certificate or a token")
	flags.StringSliceVar(&f.origins, "access-control-allow-origin", nil, "origins whose pages may use the API, such as https://ui.example.org; * lets any page read; none by default")
	flags.StringSliceVar(&f.hosts, "allow-host", nil, "host `NAMES` that plain requests to loopback may use, as behind a proxy; by default addresses, localhost and --advertise")
	flags.StringVar(&f.advertise, "advertise", "", "`HOST:PORT` at which others reach --http; the same by default; required if --http is a wildcard such as 0.0.0.0:"+port)
	flags.StringVar(&f.hostname, "hostname", "", "`HOST` that the framework registers with, for service discovery; by default that of --advertise")
	flags.StringVar(&f.store, "store", inCluster, "where to keep the state: "+inCluster+" (the masters' log, so that another instance can take over), or a `FILE` for a single instance")
	flags.StringVar(&f.name, "name", name, "`NAME` of the framework; of the instances with one name, one leads and the others stand by")
	flags.StringVar(&f.role, "role", resource.AnyRole, "role in which resources are offered")
	flags.StringVar(&f.user, "user", "", "operating system user of tasks that name none; the slave's by default")
	flags.DurationVar(&f.failover, "failover-timeout", 0, "how long tasks and state are kept while no instance runs; by default for ever, or a week with a store in a file")
	f.master.Add(cmd)
	f.log.Add(cmd)
	f.creds.add(cmd)
	f.audit.add(cmd)
	flags.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName { // as the originals write them
		return pflag.NormalizedName(strings.ReplaceAll(name, "_", "-"))
	})
}

// inCluster is the value of --store that is no file.
const inCluster = "cluster"

// maxAnonymousConns limits the connections to the REST interface that have no client certificate.
const maxAnonymousConns = 1024

// serviceParts are what a framework is made of.
type serviceParts struct {
	framework   framework.Config
	store       store.Store
	address     string // under which others reach its interface
	log         *slog.Logger
	level       *slog.LevelVar
	access      *access.Checker
	credentials *pki.Credentials // nil for plain text
}

// An instance is a framework with a REST interface.
type instance interface {
	Run(ctx context.Context) error
	Handler() http.Handler
}

// run serves an instance until the command is interrupted. One that was replaced makes room for another, which stands by.
func (f *serviceFlags) run(cmd *cobra.Command, create func(serviceParts) (instance, error)) error {
	s, secure, err := f.service(cmd)
	if err != nil {
		return err
	}
	if c, ok := s.framework.Detector.(io.Closer); ok {
		defer c.Close()
	}
	if f.store == inCluster {
		s.store = store.InCluster()
	} else {
		file, err := store.Open(f.store)
		if err != nil {
			return err
		}
		defer file.Close()
		s.store = file
	}
	s.access = web.ClusterAccess(s.framework)
	auditor, closeAudit, err := f.audit.open(s.log)
	if err != nil {
		return err
	}
	defer closeAudit()
	s.access.Auditor = auditor
	first, err := create(s)
	if err != nil {
		return &cmdutil.UsageError{Err: err}
	}
	listener, err := (&net.ListenConfig{}).Listen(cmd.Context(), "tcp", f.http)
	if err != nil {
		return cmdutil.BadFlag("http", f.http, err.Error())
	}
	if secure != nil {
		listener = transport.ListenTLS(listener, secure)
	}
	ctx, cancel := context.WithCancelCause(cmd.Context())
	defer cancel(nil)
	var present atomic.Pointer[http.Handler]
	show := func(i instance) {
		h := i.Handler()
		present.Store(&h)
	}
	show(first)
	var wg sync.WaitGroup
	wg.Go(func() { s.access.Authorizer.(*review.Client).WatchPolicy(ctx, s.log) })
	if s.credentials != nil {
		wg.Go(func() {
			if err := s.credentials.Run(ctx); err != nil {
				cancel(err)
			}
		})
	}
	wg.Go(func() {
		handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { (*present.Load()).ServeHTTP(w, r) })
		limit := transport.NewLimit(maxAnonymousConns, maxAnonymousConns)
		if err := transport.ServeHTTP(ctx, listener, handler, new(httpguard.Callers).ConnContext, limit, s.log); err != nil {
			cancel(fmt.Errorf("--http %s: %w", f.http, err))
		}
	})
	defer func() {
		cancel(nil)
		wg.Wait()
	}()
	s.log.Info("serving", "http", s.framework.WebURL)
	for next := first; ; show(next) {
		err = next.Run(ctx)
		switch {
		case ctx.Err() != nil && cmd.Context().Err() == nil:
			return context.Cause(ctx)
		case ctx.Err() != nil:
			return nil
		case !errors.Is(err, &offer.Refusal{Reason: offer.ReasonFrameworkConflict}):
			return err
		}
		s.log.Warn("another instance is the leader; standing by", "err", err)
		if next, err = create(s); err != nil {
			return err
		}
	}
}

// service checks the flags. The store is left out.
func (f *serviceFlags) service(cmd *cobra.Command) (s serviceParts, secure *tls.Config, err error) {
	if s.log, s.level, err = f.log.Leveled(); err != nil {
		return s, nil, err
	}
	s.address = f.http
	if f.advertise != "" {
		if err := cmdutil.CheckAddress("advertise", f.advertise); err != nil {
			return s, nil, err
		}
		s.address = f.advertise
	}
	if err := cmdutil.CheckAddress("http", f.http); err != nil {
		return s, nil, err
	}
	if host, _, _ := net.SplitHostPort(s.address); f.store == inCluster && everyAddress(host) {
		return s, nil, cmdutil.BadFlag("advertise", s.address, "must have a host by which the other instances reach this one: --http has every address of this machine")
	}
	if err := resource.ValidateRole(f.role); err != nil {
		return s, nil, cmdutil.BadFlag("role", f.role, err.Error())
	}
	if strings.TrimSpace(f.name) == "" { // it would be an instance of those that have the usual name
		return s, nil, cmdutil.BadFlag("name", f.name, "must not be empty")
	}
	if f.store == "" {
		return s, nil, cmdutil.BadFlag("store", "", "must be "+inCluster+" or the name of a file")
	}
	if f.failover < 0 || f.failover == 0 && cmd.Flags().Changed("failover-timeout") {
		return s, nil, cmdutil.BadFlag("failover-timeout", f.failover.String(), "must be above zero")
	}
	f.creds.masters = f.master.Given(cmd)
	if s.credentials, err = f.creds.open(cmd.Context(), &f.master.TLS, "", s.address, access.GroupFramework, s.log); err != nil {
		return s, nil, err
	}
	if c := s.credentials; c != nil && !cmd.Flags().Changed("master") && len(c.Masters()) > 0 {
		f.master.Addresses = c.Masters()
	}
	if secure, err = f.master.TLS.Config(); err != nil {
		return s, nil, err
	}
	if secure != nil && secure.ClientAuth == tls.RequireAndVerifyClientCert {
		secure.ClientAuth = tls.VerifyClientCertIfGiven // a token will do
	}
	if err := cmdutil.MayListen("http", f.http, secure != nil || f.master.TLS.Insecure); err != nil {
		return s, nil, err
	}
	s.framework = framework.Config{Name: f.name, Roles: []string{f.role}, User: f.user, StandBy: f.store == inCluster, FailoverTimeout: f.failover,
		WebURL: f.master.Scheme() + "://" + s.address, Logger: s.log}
	s.framework.Hostname = f.hostname
	if host, _, _ := net.SplitHostPort(s.address); f.hostname == "" && everyAddress(host) {
		if s.framework.Hostname, err = os.Hostname(); err != nil {
			return s, nil, cmdutil.BadFlag("hostname", "", "must be set: "+err.Error())
		}
	}
	return s, secure, f.master.Framework(&s.framework)
}
