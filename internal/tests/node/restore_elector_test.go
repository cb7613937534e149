package node_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/examples/elector"
)

func TestRestore_CustomElector(t *testing.T) {
	t.Parallel()
	all := plainMasters(t, 1)
	opts, r := all.withBackups(), all[0]
	r.cfg.Master.Election = elector.New(elector.NewStore(), r.cfg.Advertise)
	setSecret(t, all.start().leader())
	all.backUp()
	_, problems := request(t, http.MethodGet, "http://"+r.cfg.Advertise+"/problems", "")
	require.NotContains(t, problems, "elector-not-restorable")

	r.wipe().cfg.Master.Election = elector.New(elector.NewStore(), r.cfg.Advertise)
	r.start().awaitLog("holds backups")
	r.stop().mustRestore(opts)
	requireReadableSecret(t, all.start().leader())
	all.backUp()
}

func TestRestore_ElectorWithoutSeedIsAProblem(t *testing.T) {
	t.Parallel()
	all := plainMasters(t, 1)
	all.withBackups()
	r := all[0]
	r.cfg.Master.Election = struct{ election.Elector }{elector.New(elector.NewStore(), r.cfg.Advertise)}
	all.start()
	awaitText(t, "http://"+r.cfg.Advertise+"/problems", "elector-not-restorable")
}
