package server

import (
	"cmp"
	"log/slog"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/base/shareddir"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/master/filestore/s3"
	"github.com/meros-project/meros/offer"
)

type fileStoreFlags struct {
	cmd         *cobra.Command
	store       string
	credentials string
	limitMiB    int64
}

func (f *fileStoreFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.store, "files", "", "`STORE` for the files of jobs: a directory that all masters share, or s3://BUCKET[/PREFIX][?endpoint=URL&region=NAME&proxy=URL]\n"+
		"with the keys of --files-credentials; by default each master keeps a copy in its --work-dir, which with --zk works only for a sole master")
	cmd.Flags().Int64Var(&f.limitMiB, "files-limit", 0, "`MiB` that the file store may hold; by default 100 GiB, and 1 TiB with --files")
	f.addCredentials(cmd)
}

func (f *fileStoreFlags) addCredentials(cmd *cobra.Command) {
	f.cmd = cmd
	addBucketCredentials(cmd, &f.credentials, "files-credentials")
}

func addBucketCredentials(cmd *cobra.Command, value *string, flag string) {
	cmd.Flags().StringVar(value, flag, "", "`COMMAND`, split at spaces, that prints a bucket's keys in the JSON of AWS's credential_process, and is run again before they expire;\n"+
		"by default the keys are $AWS_ACCESS_KEY_ID, $AWS_SECRET_ACCESS_KEY and $AWS_SESSION_TOKEN")
}

func (f *fileStoreFlags) configure(cfg *master.Config) (err error) {
	if f.limitMiB < 0 || f.limitMiB > 1<<40 {
		return cmdutil.Usagef("--files-limit %d: must be from 1 to %d, or 0 for the default", f.limitMiB, int64(1<<40))
	}
	if f.credentials != "" && !strings.Contains(f.store, "://") {
		return cmdutil.Usagef("--files-credentials needs a bucket in --files")
	}
	if cfg.MaxFiles = f.limitMiB << 20; f.store != "" {
		cfg.Files, err = f.open(f.store)
	}
	return err
}

func (f *fileStoreFlags) open(text string) (filestore.Store, error) {
	return storeOpener{cmd: f.cmd, what: "file store", flag: "files-credentials", credentials: f.credentials}.open(text)
}

// A storeOpener opens a directory or a bucket, for files or for backups.
type storeOpener struct {
	cmd         *cobra.Command // for warnings
	what        string         // in errors
	flag        string         // the name of the flag that gave credentials
	credentials string
}

func (f storeOpener) open(text string) (filestore.Store, error) {
	const allowed = "must be a directory, or s3://BUCKET[/PREFIX][?endpoint=URL&region=NAME&proxy=URL] without credentials"
	if !strings.Contains(text, "://") {
		dir, err := filepath.Abs(text)
		if info, missing := shareddir.Glance(dir); err != nil || missing == nil && !info.IsDir() {
			return nil, cmdutil.Usagef("%s %q: %s", f.what, text, allowed)
		}
		if err := f.checkMeansDirectory(text, dir); err != nil {
			return nil, err
		}
		return filestore.Dir(dir), nil
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "s3" || u.User != nil { // not quoted, because it may hold a key
		return nil, cmdutil.Usagef("the %s %s", f.what, allowed)
	}
	query := u.Query()
	cfg := s3.Config{Bucket: u.Host, Prefix: u.Path, Endpoint: query.Get("endpoint"), Proxy: query.Get("proxy")}
	cfg.Region = cmp.Or(query.Get("region"), defaultRegion(cfg.Endpoint))
	query.Del("endpoint")
	query.Del("region")
	query.Del("proxy")
	if len(query) > 0 {
		return nil, cmdutil.Usagef("the %s %s", f.what, allowed)
	}
	if err := f.setKeys(&cfg); err != nil {
		return nil, err
	}
	store, err := s3.New(cfg)
	if err != nil {
		return nil, &cmdutil.UsageError{Err: err}
	}
	return store, nil
}

// checkMeansDirectory refuses a relative path that looks like another tool's notation, unless its
// directory is in use already.
func (f storeOpener) checkMeansDirectory(text, dir string) error {
	var advice string
	switch first, _, _ := strings.Cut(text, "/"); {
	case filepath.IsAbs(text):
		return nil
	case strings.HasPrefix(strings.ToLower(first), "s3:"):
		advice = "write a bucket as s3://BUCKET/PREFIX"
	case strings.Contains(first, ":"), strings.HasPrefix(first, `\\`):
		advice = "mount a remote directory, and give its mount point"
	case strings.HasPrefix(first, "~"), strings.HasPrefix(first, "$"):
		advice = "only a shell expands ~ and $, so give the absolute path"
	default:
		return nil
	}
	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		cmdutil.PrintNotice(f.cmd.ErrOrStderr(), "warning: %s %q is the local directory %s, which has data and stays in use; %s", f.what, text, dir, advice)
		return nil
	}
	if at := strings.LastIndex(text, "@"); at >= 0 { // a key may precede it
		text = "..." + text[at:]
	}
	return cmdutil.Usagef("%s %q: %s; for a local directory of that name, begin with ./", f.what, text, advice)
}

// defaultRegion returns $AWS_REGION, unless that would redirect one of Amazon's regional endpoints.
func defaultRegion(endpoint string) string {
	if regexp.MustCompile(`[a-z]{2}-[a-z]+-\d+\.(vpce\.)?amazonaws\.com`).MatchString(endpoint) {
		return ""
	}
	return os.Getenv("AWS_REGION")
}

func (f storeOpener) setKeys(cfg *s3.Config) error {
	if command := strings.Fields(f.credentials); len(command) > 0 {
		if _, err := exec.LookPath(command[0]); err != nil {
			return cmdutil.BadFlag(f.flag, command[0], "must be a program that this user can run")
		}
		cfg.Credentials = s3.CommandCredentials(command[0], command[1:]...)
		return nil
	}
	cfg.AccessKey = os.Getenv("AWS_ACCESS_KEY_ID")
	cfg.SecretKey = offer.Secret(os.Getenv("AWS_SECRET_ACCESS_KEY"))
	cfg.SessionToken = offer.Secret(os.Getenv("AWS_SESSION_TOKEN"))
	if cfg.AccessKey == "" || len(cfg.SecretKey) == 0 {
		return cmdutil.Usagef("the %s s3://%s needs $AWS_ACCESS_KEY_ID and $AWS_SECRET_ACCESS_KEY, or --%s", f.what, cfg.Bucket, f.flag)
	}
	return nil
}

// NewFilesMove returns the subcommand move of meros files.
func NewFilesMove() *cobra.Command {
	var f fileStoreFlags
	cmd := &cobra.Command{Use: "move FROM TO", Short: "Move the files of jobs to another store", Args: cmdutil.ArgsOfUse,
		Long: `Move the files of jobs to another store. FROM and TO are written as for meros master --files. The
default store of a master is the directory files in its --work-dir.

Restart the masters with the new --files first. Jobs with files wait until the move has ended. The originals
are deleted after all files have been read back from TO, and an interrupted move can be repeated.

If several masters keep copies of the files, run it on any one of them. All masters then delete theirs.`,
		Example: "  meros files move /var/lib/meros/master/files s3://meros-files",
		RunE: func(cmd *cobra.Command, args []string) error {
			from, err := f.open(args[0])
			to, other := f.open(args[1])
			if err := cmp.Or(err, other); err != nil {
				return err
			}
			if dir, ok := to.(filestore.Dir); ok {
				to = ownedDir{dir}
			}
			log := slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))
			moved, err := fileserver.Move(cmd.Context(), from, to, backups.LogProgress(log, "moving files"))
			if err != nil {
				return err
			}
			result := map[string]any{"files": moved.Files, "bytes": moved.Bytes, "store": to.String()}
			return cmdutil.PrintResult(cmd, result, "moved %d files with %d bytes to %s", moved.Files, moved.Bytes, to)
		}}
	f.addCredentials(cmd)
	cmdutil.AddJSON(cmd)
	return cmd
}
