package backups

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"time"

	"github.com/meros-project/meros/internal/base/lazy"
)

// Limits of the format.
const (
	// MaxKeys is the most recipients of a backup.
	MaxKeys = 16
	// maxFiles is the most files and packs of one backup.
	maxFiles = 20_000_000
	// maxHead is in bytes, and holds about 200,000 volumes.
	maxHead = 64 << 20
	// maxLine is the longest line of a list, and the longest label, in bytes.
	maxLine = 8 << 10
)

// The kinds of refusal. An error that wraps none of them is the place's own, such as a timeout.
var (
	ErrNotFound = errors.New("no such backup")
	ErrDamaged  = errors.New("damaged or truncated")
	ErrWrongKey = errors.New("wrong key")
	ErrForeign  = errors.New("backups of another cluster")
	ErrNewer    = errors.New("written by a later version of Meros")
)

// The reasons for a backup.
const (
	ReasonSchedule = "schedule"
	ReasonRequest  = "request"
	ReasonChange   = "change"
	ReasonRetry    = "retry"
)

// Info describes a backup. It is stored in plain text, so it needs no key.
type Info struct {
	// ID names the backup, such as 20261229T214800Z-3f9a1c.
	ID string `json:"id"`
	// Series is the prefix under which it is stored. Each restore begins a new one.
	Series string `json:"series"`
	// Cluster is the cluster's name, and ClusterID the identity that its slaves remember.
	Cluster   string `json:"cluster"`
	ClusterID string `json:"cluster_id"`
	// Reign (the leader epoch) and Index (of the last log entry) order backups. The clock does not.
	Reign uint64 `json:"reign"`
	Index uint64 `json:"index"`
	// Level is the feature level that a program needs to read the state.
	Level uint32 `json:"level"`
	// Taken is when the state was read, by the leader's clock.
	Taken time.Time `json:"taken"`
	// Reason is "schedule", "request", "change" (of the CA, the backups' keys or the replicas' secrets,
	// or a revoked token), or "retry" after a backup that failed, lacked files or vanished.
	Reason string `json:"reason"`
	// Authority is the version of the built-in CA's state, and zero without that CA.
	Authority int64 `json:"authority,omitempty"`
	// Keys has the beginning of each public key to which the backup is encrypted.
	Keys []string `json:"keys"`
	// SecretsTag changes within a series when the replicas' secrets do, and reveals nothing of them.
	SecretsTag string `json:"secrets_tag,omitempty"`
	// StateBytes is the size of the replicated state.
	StateBytes int64 `json:"state_bytes"`
	// Files counts the jobs' files, a pack of small ones as one. FileBytes is their size.
	Files     int64 `json:"files"`
	FileBytes int64 `json:"file_bytes"`
	// FilesOmitted means that the masters are configured to leave files out.
	FilesOmitted bool `json:"files_omitted,omitempty"`
	// FilesMissing counts the files that jobs refer to and that the backup lacks.
	FilesMissing int64 `json:"files_missing,omitempty"`
	// FilesError says why files are missing, and is empty if none are.
	FilesError string `json:"files_error,omitempty"`
}

// A Head is the encrypted part of a backup, apart from the state and the files.
type Head struct {
	// Authority is the built-in CA's ca.State, and Seal the key of its signing key and of stored
	// secrets. Both are empty without that CA.
	Authority json.RawMessage `json:"authority,omitempty"`
	Seal      []byte          `json:"seal,omitempty"`
	// SecretKeys is master.Config.SecretKeys.
	SecretKeys [][]byte `json:"secret_keys,omitempty"`
	// Masters are the members, or only the leader if the elector has no members.
	Masters []Master `json:"masters"`
	// Names are the listed names of replicas, and empty for masters that share no secret.
	Names []string `json:"names,omitempty"`
	// SecretDigests identify the replicas' secrets. Older backups have none.
	SecretDigests []string `json:"secret_digests,omitempty"`
	// NextSlave and NextFramework are the ID counters.
	NextSlave     uint64 `json:"next_slave"`
	NextFramework uint64 `json:"next_framework"`
	// FileStore says where the jobs' files were.
	FileStore string   `json:"file_store,omitempty"`
	Volumes   []Volume `json:"volumes,omitempty"`
	// AbsentSlaves counts the slaves that had not reported their volumes to the leader.
	AbsentSlaves int `json:"absent_slaves,omitempty"`
}

// A Master is one of the masters at the time of a backup.
type Master struct {
	ID      string `json:"id"`
	Address string `json:"address"`
}

// A Volume is a persistent volume at the time of a backup. Its data is not in the backup.
type Volume struct {
	ID       string `json:"id"`
	Role     string `json:"role"`
	Slave    string `json:"slave"`
	Hostname string `json:"hostname"`
	// MiB is the volume's size, not its use.
	MiB int64 `json:"mib"`
	// Labels are those of its reservation, which name its owner.
	Labels map[string]string `json:"labels,omitempty"`
}

// storedHead is the content of head.age.
type storedHead struct {
	Head
	ListSum   string `json:"list_sha256"`
	NamingKey []byte `json:"naming_key"`
}

// namePattern matches IDs and series.
var namePattern = lazy.Regexp(`^[0-9]{8}T[0-9]{6}Z-[0-9a-f]{6}$`)

const nameLayout = "20060102T150405Z"

// NewName returns a name for a backup or a series.
func NewName(now time.Time) string {
	var suffix [3]byte
	_, _ = rand.Read(suffix[:]) // never fails
	return now.UTC().Format(nameLayout) + "-" + hex.EncodeToString(suffix[:])
}

func compareAge(a, b Info) int {
	return cmp.Or(cmp.Compare(a.Reign, b.Reign), cmp.Compare(a.Index, b.Index), cmp.Compare(a.ID, b.ID))
}

const (
	listsDir   = "backups/"
	allDataDir = "data/"
)

func dataDir(series string) string  { return allDataDir + series + "/" }
func filesDir(series string) string { return dataDir(series) + "files/" }

func listKey(i Info) string  { return listsDir + i.Series + "/" + i.ID }
func headKey(i Info) string  { return dataDir(i.Series) + i.ID + "/head.age" }
func stateKey(i Info) string { return dataDir(i.Series) + i.ID + "/state.age" }
