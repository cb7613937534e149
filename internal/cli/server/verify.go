package server

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/election/zookeeper"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/slave"
)

const (
	zooKeeperAdvice  = "The cluster's state is on the ZooKeeper ensemble: remove identity and zookeeper.json from the work directory and start this master again. Keep pki, which holds its credentials"
	standaloneAdvice = "A standalone master has no peers: restore the directory from a backup, or see meros snapshot restore --help"
)

// errNoData means that a directory holds none of the kinds of data that were looked for.
var errNoData = errors.New("no data")

func newVerify() *cobra.Command {
	var workDir string
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Check the files of a master, a slave or a framework for damage",
		Long: `Check the checksums and the structure of the files in a work directory, without changing them. The directory
may be a master's, a slave's or that of meros dev; the path may also be a framework's store file. Stop a master or a
framework first.

The exit status is 0 if the files are intact. Otherwise it is 1, and the message names the damaged file and says how to recover.
A last write that a crash interrupted was never acknowledged and does not count as damage.`,
		Args: cmdutil.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmdutil.WantsJSON(cmd) {
				return Verify(cmd.OutOrStdout(), workDir)
			}
			results, err := verifyAll(workDir)
			if len(results) > 0 {
				err = errors.Join(err, cmdutil.PrintJSON(cmd.OutOrStdout(), results))
			}
			return err
		},
	}
	cmd.Flags().StringVar(&workDir, "work-dir", "", "`directory` to check; required")
	cmdutil.AddJSON(cmd)
	return cmd
}

// A verifyResult is the outcome for one directory or file.
type verifyResult struct {
	Path    string `json:"path"`
	OK      bool   `json:"ok"`
	Message string `json:"message"`
}

func Verify(out io.Writer, path string) error {
	results, err := verifyAll(path)
	for _, r := range results {
		if r.OK {
			cmdutil.PrintLine(out, "ok: %s: %s", r.Path, r.Message)
		}
	}
	return err
}

func verifyAll(path string) (results []verifyResult, _ error) {
	if path == "" {
		return nil, cmdutil.BadFlag("work-dir", "", "is required: the directory to check")
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	var failures []error
	report := func(check func(string) (string, error), path string) {
		summary, err := check(path)
		if errors.Is(err, errNoData) {
			return
		}
		if err != nil {
			summary = err.Error()
		}
		results = append(results, verifyResult{path, err == nil, summary})
		failures = append(failures, err)
	}
	if info.IsDir() {
		report(verifyMaster, path)
		report(verifySlave, path)
		report(verifyMaster, filepath.Join(path, "master")) // as meros dev lays them out
		report(verifySlave, filepath.Join(path, "slave"))
	} else {
		report(verifyStore, path)
	}
	if len(results) == 0 {
		return nil, cmdutil.BadFlag("work-dir", path, "must be the work directory of a master, a slave or meros dev, or a framework's store file")
	}
	return results, errors.Join(failures...)
}

func verifyMaster(dir string) (string, error) {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return "", errNoData
	}
	id, err := election.ReadIdentity(dir)
	for elector, file := range map[string]string{"raft": "raft.db", "standalone": "standalone.db", "zookeeper": "zookeeper.json"} {
		if _, missing := os.Stat(filepath.Join(dir, file)); err != nil && missing == nil {
			id.Elector = elector
		}
	}
	var summary, advice string
	switch {
	case id.Elector == "zookeeper":
		summary, advice, err = "master "+id.Node+" on ZooKeeper; the ensemble was not checked", zooKeeperAdvice, zookeeper.Verify(dir)
	case id.Elector == "standalone":
		var last uint64
		last, err = election.VerifyStandalone(dir)
		summary, advice = fmt.Sprintf("standalone master %s, last entry %d", id.Node, last), standaloneAdvice
	case id.Elector == "" && errors.Is(err, fs.ErrNotExist):
		return "", errNoData
	default:
		var v raft.Verified
		v, err = raft.Verify(dir)
		summary, advice = fmt.Sprintf("master %s, term %d, last entry %d, %d snapshots", v.Node, v.Term, v.LastIndex, v.Snapshots), refillAdvice(nil)
		if v.Legacy {
			summary += "; an earlier release wrote raft.db without checksums, so only its structure was checked"
		}
	}
	switch {
	case errors.Is(err, election.ErrFolderInUse):
		err = fmt.Errorf("%w. Stop the master first; a running master checks what it reads", err)
	case needsRefill(err):
		err = fmt.Errorf("%w. %s", err, advice)
	}
	return summary, err
}

func verifySlave(dir string) (string, error) {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return "", errNoData
	}
	result, err := slave.Verify(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return "", errNoData
	}
	summary := fmt.Sprintf("slave, %d journal records", result.Records)
	if result.TornBytes > 0 {
		summary += fmt.Sprintf("; %d bytes of an interrupted last write will be discarded", result.TornBytes)
	}
	return summary, err
}

func verifyStore(path string) (string, error) {
	keys, err := store.Verify(path)
	return fmt.Sprintf("framework store, %d keys", keys), err
}
