package backupwriter

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

func TestHead_LetsARestoreCertifyANewMaster(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		dir := t.TempDir()
		require.NoError(t, ca.FoundReplicas(dir, []election.Peer{{ID: "m1", Address: "m1:5050"}}))
		identity, err := ca.Open(dir, nil)
		require.NoError(t, err)
		identity.SetReplicas(ca.Replicas{Names: []string{"m1:5050"}, Secrets: []string{"secret"}})
		r.env.Identity = identity
		r.changeAuthority(7)
		require.NoError(t, r.commit(&registry.AdmitSlave{}))
		r.lead()
		require.Empty(t, r.listed(), "the slave may yet report its volumes")
		r.pass(time.Minute)

		b, err := backups.Open(t.Context(), r.place, r.listed()[0], r.key)
		require.NoError(t, err)
		require.JSONEq(t, `{"Version":7}`, string(b.Head.Authority))
		require.EqualValues(t, identity.Seal(), b.Seal)
		require.Equal(t, []string{"m1:5050"}, b.Names)
		require.True(t, b.FitsSecrets([]string{"secret"}))
		require.False(t, b.FitsSecrets([]string{"another"}))
		require.Equal(t, 1, b.AbsentSlaves)
	})
}

func TestPinnedFiles_YieldToTheState(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		store, objects := filestore.Dir(t.TempDir()), map[string]int64{}
		for _, content := range strings.Fields("a b c d e f g h i j k l m n o p q r s t") {
			key := fmt.Sprintf("%016x/%x", 1, sha256.Sum256([]byte(content)))
			objects[key] = 1
			require.NoError(t, store.Put(t.Context(), "cluster/"+key, 1, strings.NewReader(content)))
		}
		server := fileserver.New(fileserver.Config{Store: store, Cluster: func() string { return "cluster" }})
		recipients, err := backups.ParseRecipients(r.key.Public())
		require.NoError(t, err)
		r.place.onPut = func(string) { time.Sleep(time.Minute) }
		copied := func(noRoom bool) int64 {
			out := backups.NewWriter(r.place, recipients, nil, backups.Info{Series: "series"})
			files := pinnedFiles{server: server, objects: objects, budget: time.Second, noRoom: noRoom}
			require.NoError(t, files.copyTo(t.Context(), out, nil))
			info, err := out.Finish(t.Context(), backups.Head{})
			require.NoError(t, err)
			require.EqualValues(t, 20, info.Files+info.FilesMissing)
			return info.Files
		}

		require.EqualValues(t, 0, copied(true))
		require.EqualValues(t, 16, copied(false), "the budget ends during the copies that began at once")
		require.EqualValues(t, 20, copied(false), "the next backup goes on")
	})
}

// A flakyBacking keeps one value, whose first read fails.
type flakyBacking struct {
	value  []byte
	failed bool
}

func (b *flakyBacking) Keep(value []byte) kvtable.Cold {
	b.value = value
	return b
}

func (b *flakyBacking) Read() ([]byte, error) {
	if !b.failed {
		b.failed = true
		return nil, errRig
	}
	return b.value, nil
}

func (b *flakyBacking) Len() int    { return len(b.value) }
func (b *flakyBacking) Sum() uint32 { return crc32.ChecksumIEEE(b.value) }
func (*flakyBacking) Forget(int)    {}
func (*flakyBacking) Release()      {}

// The value may refer to files, which the backup then lacks.
func TestPinFiles_AnUnreadValueMakesTheBackupIncomplete(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.state = registry.NewBacked(new(flakyBacking))
		require.NoError(t, r.commit(&registry.Open{Cluster: "cluster", Level: registry.NewestLevel}))
		require.NoError(t, r.commit(&registry.AdmitFramework{Framework: offer.Framework{Name: "f"}}))
		require.NoError(t, r.commit(&registry.CommitStore{Framework: "f-1", Instance: offer.UUID{1}, Seq: 1, Last: true,
			Commits: [][]keyvalue.Change{{{Key: "k", Value: make([]byte, 5000)}}}, Limit: 1 << 20, Total: 1 << 20}))
		server := fileserver.New(fileserver.Config{
			Store:   filestore.Dir(t.TempDir()),
			Cluster: func() string { return "cluster" },
			Check:   func(context.Context) error { return nil },
			Load:    func() []byte { return []byte("{}") },
			Save:    func(context.Context, []byte) error { return nil },
			Logger:  r.env.Log,
		})
		r.env.Files = func() *fileserver.Server { return server }
		r.cfg.OmitFiles = false

		r.lead()
		r.requireProblems("backup-incomplete")
		require.Contains(t, r.listed()[0].FilesError, errRig.Error())

		r.pass(time.Minute)
		r.requireBackups("schedule retry")
		r.requireProblems()
	})
}
