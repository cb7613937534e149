package founding

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
)

func TestRestoreCommand_NamesEveryFlag(t *testing.T) {
	c := Settings{NodeDir: t.TempDir(), Backups: master.Backups{Place: filestore.Dir("/mnt/backups")}}
	require.Empty(t, c.credentialsHint())
	c.Backups.Place, c.Files = fakeBucket{}, fakeBucket{}
	c.SecretKeys = []offer.Secret{offer.Secret("tiger")}
	require.Contains(t, c.restoreCommand(), "--secret-key-file SECRET_KEY_FILE")
	require.Contains(t, c.credentialsHint(), "--backup-credentials and --files-credentials")
}

type fakeBucket struct{ filestore.Dir }

func (fakeBucket) Argument() string { return "s3://bucket/" }
