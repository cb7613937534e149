package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/host/services"
)

const checkOK, checkWarning, checkError, checkSkipped = "ok", "warning", "error", "skipped"

// A hostFinding is the result of one check of meros doctor.
type hostFinding struct {
	Check   string `json:"check"`
	Result  string `json:"result"`
	Message string `json:"message"`
	Advice  string `json:"advice,omitempty"`
}

type doctor struct {
	masters        cmdutil.MasterFlags
	workDir, token string
	resolvers      []string
	forMaster      bool
	namedMasters   bool // by --master itself, and not by a context
	findings       []hostFinding
}

func newDoctor() *cobra.Command {
	d := &doctor{}
	cmd := &cobra.Command{
		Use:   "doctor [slave|master]",
		Short: "Check whether this host can run a slave or a master",
		Long: `Check this host for a slave (the default) or a master, before it starts or while it runs. Run it as
the node's user. It changes nothing, and exits with 1 if something would break.

The masters and the certificate are those of the credentials in --work-dir, or else of the
connection flags or --join-token. Without any of these, no master is asked.`,
		Args: func(cmd *cobra.Command, args []string) error { // runs before a context fills in flags
			d.namedMasters = cmd.Flags().Changed("master")
			return cmdutil.ArgsOfUse(cmd, args)
		},
		RunE: d.run,
	}
	cmd.Flags().StringVar(&d.workDir, "work-dir", ".", "the node's work `directory`, which need not exist yet")
	cmd.Flags().StringVar(&d.token, "join-token", "", "connect to the masters that this `token` or file://PATH names, without using it up; none by default")
	cmd.Flags().StringSliceVar(&d.resolvers, "dns-resolver", nil, "comma-separated `IP[:PORT]` of the resolvers to ask; by default those in /etc/resolv.conf")
	d.masters.Add(cmd)
	cmdutil.AddJSON(cmd)
	return cmd
}

func (d *doctor) run(cmd *cobra.Command, args []string) error {
	role := strings.ToLower(cmp.Or(strings.Join(args, ""), "slave"))
	if role != "slave" && role != "master" {
		return cmdutil.Usagef("doctor: role %q (allowed: slave, master)", role)
	}
	d.forMaster = role == "master"
	if _, err := (&discoveryFlags{mode: "off", resolvers: d.resolvers}).config(); err != nil {
		return err
	}
	token, err := ReadJoinToken("--join-token", d.token)
	if err != nil {
		return err
	}
	if !cmd.Flags().Changed("master") {
		d.masters.Addresses = nil
	}
	if !d.forMaster {
		d.checkIsolation(cmd.Context())
		d.noteSkipped("firewall", "needs root and nftables")
	}
	d.checkResolvers(cmd.Context())
	d.checkDisk()
	d.checkCluster(cmd.Context(), token)
	d.noteSkipped("certificate", "none is in --work-dir or --tls-cert")
	d.noteSkipped("master", "needs --master, --join-token or the node's credentials")
	d.noteSkipped("clock", "needs a master that answers and, with TLS, its CA")

	if out := cmd.OutOrStdout(); cmdutil.WantsJSON(cmd) {
		err = cmdutil.PrintJSON(out, d.findings)
	} else {
		for _, f := range d.findings { // no table, which would cut the commands short
			cmdutil.PrintLine(out, "%-8s %-16s %s", f.Result, f.Check, f.Message)
			if f.Advice != "" {
				cmdutil.PrintLine(out, "%25s %s", "", f.Advice)
			}
		}
	}
	if slices.ContainsFunc(d.findings, func(f hostFinding) bool { return f.Result == checkError }) {
		return cmdutil.ExitCode(1)
	}
	return err
}

func (d *doctor) add(check, result, message, advice string) {
	if result == checkOK {
		advice = ""
	}
	d.findings = append(d.findings, hostFinding{check, result, message, advice})
}

// noteSkipped says why a check has no finding, so that nobody takes it as passed.
func (d *doctor) noteSkipped(check, why string) {
	if !slices.ContainsFunc(d.findings, func(f hostFinding) bool { return f.Check == check }) {
		d.add(check, checkSkipped, why, "")
	}
}

// require adds err with the given result, or else that the feature is there.
func (d *doctor) require(check string, err error, result, advice string) {
	if err != nil {
		d.add(check, result, cmdutil.OneLine(err), advice)
	} else {
		d.add(check, checkOK, "available", "")
	}
}

func grade(broken, doubtful bool) string {
	switch {
	case broken:
		return checkError
	case doubtful:
		return checkWarning
	}
	return checkOK
}

func (d *doctor) checkResolvers(ctx context.Context) {
	answering, silent := services.ProbeResolvers(ctx, d.resolvers)
	d.add("resolver", grade(false, len(answering) == 0 || len(silent) > 0),
		fmt.Sprintf("answering: %s; silent: %s", cmp.Or(strings.Join(answering, ", "), "none"), cmp.Or(strings.Join(silent, ", "), "none")),
		"Correct /etc/resolv.conf, or give the slave --dns-resolver.")
}

func (d *doctor) checkDisk() {
	dir := filepath.Clean(d.workDir)
	for _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir); _, err = os.Stat(dir) {
		dir = filepath.Dir(dir)
	}
	d.checkSpace(dir)
	took, err := timeFlush(dir)
	if err != nil {
		d.add("disk flush", checkError, err.Error(), "Choose a --work-dir that has room, and that this user can write.")
		return
	}
	d.add("disk flush", grade(took > 5*time.Second, took > 100*time.Millisecond), "takes "+took.Round(10*time.Microsecond).String(),
		"Launches wait for flushes. Give the work directory a faster disk, or one of its own.")
}

// timeFlush returns the mean time of a few small writes to a temporary file.
func timeFlush(dir string) (time.Duration, error) {
	f, err := os.CreateTemp(dir, ".meros-doctor-*")
	if err != nil {
		return 0, err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	const writes = 3
	began := time.Now()
	for i := 0; i < writes && err == nil; i++ {
		_, err = f.WriteString("\n")
		err = cmp.Or(err, f.Sync())
	}
	return time.Since(began) / writes, err
}
