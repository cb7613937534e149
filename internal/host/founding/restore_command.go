package founding

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/base/shellword"
	"github.com/meros-project/meros/master/filestore"
)

// restoreCommand returns the command that restores the newest backup for this master.
func (c Settings) restoreCommand() string {
	words := []string{"meros", "backup", "restore", storeArgument(c.Backups.Place), "--key-file", cmp.Or(c.RestoreKeyFile, "KEY")}
	add := func(flag, value string) {
		if value != "" {
			words = append(words, flag, value)
		}
	}
	if c.hasMasterDir() {
		add("--work-dir", c.raftDir())
	} else {
		add("--work-dir", "DIR")
	}
	add("--advertise", c.Address)
	if name := c.Cluster; name != "meros" {
		add("--cluster", name)
	}
	if !c.usesRaft() {
		add("--zk", "URL")
	}
	if c.isReplica() {
		add("--masters", strings.Join(c.Masters, ","))
		add("--secret-file", cmp.Or(c.SecretFile, "FILE"))
	} else if c.Credentials != nil && ca.Of(c.Credentials.TLS()).BuiltIn() {
		add("--tls-dir", filepath.Dir(c.Credentials.Files().Key))
	}
	add("--id", c.Raft.NodeID)
	if c.Files != nil {
		add("--files", storeArgument(c.Files))
	} else if c.NodeDir != "" {
		add("--files", c.LocalFiles)
	}
	for range c.SecretKeys {
		add("--secret-key-file", "SECRET_KEY_FILE")
	}
	return shellword.Join(words...)
}

// credentialsHint names the flags that restoreCommand may lack. A store does not say whether its
// keys came from a file.
func (c Settings) credentialsHint() string {
	var flags []string
	if _, ok := c.Backups.Place.(bucket); ok {
		flags = append(flags, "--backup-credentials")
	}
	if _, ok := c.Files.(bucket); ok {
		flags = append(flags, "--files-credentials")
	}
	if len(flags) == 0 {
		return ""
	}
	return " Add " + strings.Join(flags, " and ") + ", unless the environment has the keys."
}

// A bucket is a store of package s3.
type bucket interface{ Argument() string }

// storeArgument returns a store as the meros command takes it.
func storeArgument(store filestore.Store) string {
	if b, ok := store.(bucket); ok {
		return b.Argument()
	}
	return store.String()
}
