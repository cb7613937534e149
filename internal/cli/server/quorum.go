package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/base/nodedir"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/proto/transport"
)

type quorumFlags struct {
	tls              cmdutil.TLSFlags
	workDir, cluster string
}

func newRecoverQuorum() *cobra.Command {
	f := &quorumFlags{}
	cmd := &cobra.Command{
		Use:   "recover-quorum",
		Short: "Restart a cluster from one master after a majority is permanently lost",
		Long: `Turn the master with this work directory into a one-master cluster, when so many masters are permanently lost that
the rest cannot elect a leader. Stop this master and all other survivors first: the command contacts every master that
this one knows, and changes nothing while any answers. Of several survivors, choose the one with the longest log; the
refusal messages show the lengths. Changes that only the lost masters had are lost.

Then start the master as before, and let others join with empty work directories: see meros members --help.`,
		Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	cmd.Flags().StringVar(&f.workDir, "work-dir", "", "work `directory` of the surviving master; required")
	cmd.Flags().StringVar(&f.cluster, "cluster", "meros", "`name` of the cluster")
	f.tls.Add(cmd)
	cmdutil.AddJSON(cmd)
	return cmd
}

// dialer has the credentials that the flags name, or else those in the work directory. Without usable
// ones, a master that runs still stops the recovery, but does not say where its log ends.
func (f *quorumFlags) dialer() (transport.Dialer, error) {
	if !f.tls.IsSet() {
		if own, err := ca.Open(filepath.Join(f.workDir, CredentialsDir), nil); err == nil {
			return transport.Dialer{TLS: own.TLS(), Domain: ca.Domain}, nil
		}
	}

	config, err := f.tls.Config()
	return transport.Dialer{TLS: config, Domain: f.tls.Domain, Insecure: f.tls.Insecure}, err
}

func (f *quorumFlags) run(cmd *cobra.Command) error {
	if f.workDir == "" {
		return cmdutil.BadFlag("work-dir", "", "is required: the work directory of the surviving master")
	}
	masters, err := f.dialer()
	if err != nil {
		return err
	}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		plain, err := transport.TCP().Dial(ctx, address)
		if err != nil {
			return nil, err // nobody is there
		}
		_ = plain.Close()
		conn, err := masters.Dial(ctx, address, transport.Raft)
		if err != nil {
			err = fmt.Errorf("%w: something at %s accepts connections, but could not be queried: %w", raft.ErrStillThere, address, err)
		}
		return conn, err
	}
	runsAsRoot := nodedir.IsRootsMaster(f.workDir)
	done, err := raft.RecoverQuorum(cmd.Context(), raft.Config{Dir: f.workDir, Cluster: f.cluster}, dial)
	if !runsAsRoot {
		err = errors.Join(err, KeepOwner(f.workDir))
	}
	switch {
	case errors.Is(err, raft.ErrStillThere):
		return fmt.Errorf("nothing was changed: %w", err)
	case err != nil:
		return err
	}
	if cmdutil.WantsJSON(cmd) {
		lost := []map[string]any{}
		for _, p := range done.Lost {
			lost = append(lost, map[string]any{"id": p.ID, "address": p.Address})
		}
		return cmdutil.PrintJSON(cmd.OutOrStdout(), map[string]any{"id": done.Self.ID, "address": done.Self.Address, "entry": done.Entry, "left_out": lost})
	}
	fmt.Fprintf(cmd.OutOrStdout(), "recovered: master %s at %s is a cluster of its own, with the log up to entry %d; left out:", done.Self.ID, done.Self.Address, done.Entry)
	for _, p := range done.Lost {
		fmt.Fprintf(cmd.OutOrStdout(), " %s at %s", p.ID, p.Address)
	}
	fmt.Fprintln(cmd.OutOrStdout())
	fmt.Fprintln(cmd.ErrOrStderr(), "Revocations that never reached this master are undone. Once it runs, review its tokens and certificates.")
	return nil
}
