package server

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/filestore"
)

// placeFlags give access to a place of backups.
type placeFlags struct {
	cmd         *cobra.Command
	credentials string
	keyFile     string
}

func (f *placeFlags) add(cmd *cobra.Command) {
	f.cmd = cmd
	addBucketCredentials(cmd, &f.credentials, "backup-credentials")
}

func (f *placeFlags) addKey(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.keyFile, "key-file", "", "`file` with the private key, as meros backup key writes it; required")
}

func (f *placeFlags) opener() storeOpener {
	return storeOpener{cmd: f.cmd, what: "backup place", flag: "backup-credentials", credentials: f.credentials}
}

// open returns a place to read. A directory must exist, so that a typo does not pass for an empty place.
func (f *placeFlags) open(text string) (filestore.Store, error) {
	place, err := f.opener().open(text)
	if dir, ok := place.(filestore.Dir); ok {
		if _, err := os.Stat(string(dir)); err != nil {
			return nil, fmt.Errorf("read the backup place: %w", err)
		}
	}
	return place, err
}

func (f *placeFlags) key() (backup.Key, error) {
	switch {
	case f.keyFile == "":
		return backup.Key{}, cmdutil.BadFlag("key-file", "", "is required: the file with the private key, which meros backup key wrote")
	case backups.HasPrivateKey(f.keyFile): // not quoted
		return backup.Key{}, cmdutil.Usagef("--key-file: must be the name of a file, and not the key itself")
	}
	return backup.ReadKey(f.keyFile)
}

// backupFlags are those of a master.
type backupFlags struct {
	access   placeFlags
	place    string
	settings master.Backups
}

func (f *backupFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.place, "backup", "", "`PLACE` to which the leader writes backups: a directory that all masters share, or a bucket as for --files,\n"+
		"with the keys of --backup-credentials; none by default")
	flags.StringSliceVar(&f.settings.Keys, "backup-key", nil, "public `KEY` to which backups are encrypted, as meros backup key prints it; repeatable; required with --backup")
	flags.DurationVar(&f.settings.Every, "backup-every", 0, "time between two scheduled backups; 1h by default")
	flags.IntVar(&f.settings.Keep, "backup-keep", 0, "`number` of the newest scheduled backups to keep, and of those for each other reason, negative to delete none; 24 by default")
	flags.IntVar(&f.settings.KeepDays, "backup-keep-days", 0, "`number` of days whose last backup is kept too, negative for none; 14 by default")
	flags.BoolVar(&f.settings.OmitFiles, "backup-omit-files", false, "leave the files of jobs out of backups; off by default")
	f.access.add(cmd)
}

func (f *backupFlags) configure(cmd *cobra.Command, cfg *master.Config) (err error) {
	if f.place == "" {
		for _, name := range []string{"key", "every", "keep", "keep-days", "omit-files", "credentials"} {
			if flag := cmd.Flags().Lookup("backup-" + name); flag.Value.String() != flag.DefValue {
				return cmdutil.Usagef("--%s: needs --backup, the place for backups", flag.Name)
			}
		}
		return nil
	}
	if err := f.check(); err != nil {
		return err
	}
	cfg.Backups = f.settings
	cfg.Backups.Place, err = f.access.opener().open(f.place)
	return err
}

func (f *backupFlags) check() error {
	tooMany := fmt.Sprint("must be at most ", backups.MaxKeep)
	switch s := f.settings; {
	case len(s.Keys) == 0:
		return cmdutil.Usagef("--backup: needs --backup-key, the public key that meros backup key FILE prints")
	case s.Every != 0 && s.Every < time.Second:
		return cmdutil.BadFlag("backup-every", s.Every.String(), "must be at least 1s")
	case s.Keep > backups.MaxKeep:
		return cmdutil.BadFlag("backup-keep", fmt.Sprint(s.Keep), tooMany)
	case s.KeepDays > backups.MaxKeep:
		return cmdutil.BadFlag("backup-keep-days", fmt.Sprint(s.KeepDays), tooMany)
	case f.access.credentials != "" && !strings.Contains(f.place, "://"):
		return cmdutil.Usagef("--backup-credentials needs a bucket in --backup")
	}
	if _, err := backups.ParseRecipients(f.settings.Keys); err != nil {
		return cmdutil.Usagef("--backup-key: %v", err)
	}
	return nil
}
