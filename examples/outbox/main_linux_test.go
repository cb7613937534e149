package main

import (
	"context"
	"os"
	"strconv"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/harness"
	pgserver "github.com/meros-project/meros/internal/testutil/postgres"
	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/slave"
)

// killVariable makes the test binary the example, and names the step after which it gets SIGKILL.
const killVariable = "OUTBOX_KILL_AFTER"

func TestMain(m *testing.M) {
	slave.Supervise(task.Funcs(sendReceipt))
	last, isChild := os.LookupEnv(killVariable)
	if !isChild {
		os.Exit(m.Run())
	}
	testenv.ExitWithParent()
	reached = func(step string) {
		if step == last {
			_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
			select {}
		}
	}
	main()
}

// Each run takes an order that commits and one that rolls back, and dies one step later than the run
// before. Each is also a deploy with another Retry.
func TestOutbox_SurvivesAKillAtEveryStep(t *testing.T) {
	server := pgserver.Start(t)
	db, err := pgx.Connect(t.Context(), server.URL)
	require.NoError(t, err)
	defer db.Close(t.Context())
	column := func(query string) []string {
		rows, _ := db.Query(t.Context(), query)
		values, err := pgx.CollectRows(rows, pgx.RowTo[string])
		require.NoError(t, err)
		return values
	}
	c, address := harness.New(t), harness.Address(t)
	start := func(step string, retries int) *proc.Process {
		cmd := testenv.Child(killVariable+"="+step, "DATABASE_URL="+server.URL)
		cmd.Args = []string{cmd.Path, "-dir", c.Path("node"), "-listen", address, "-retries", strconv.Itoa(retries), "unicorn-" + step, step}
		return c.MustStart(t, "node", harness.Local, cmd)
	}
	for i, step := range []string{"enqueued", "committed", "claimed", "submitted", "deleted", "relayed"} {
		p := start(step, i)
		require.EqualError(t, p.AwaitExit(testenv.Timeout), "has ended with signal: killed")
	}
	_, err = db.Exec(t.Context(), `INSERT INTO outbox (id, function, input) VALUES ('stuck', 'of-a-newer-program', '1')`)
	require.NoError(t, err)

	last := start("unharmed", 9)
	committed := []string{"claimed", "committed", "deleted", "relayed", "submitted", "unharmed"}
	testenv.Eventually(t, "all receipts, and an outbox with only the row that cannot be relayed", func() bool {
		return len(column(`SELECT item FROM receipts`)) >= len(committed) && len(column(`SELECT id FROM outbox WHERE id <> 'stuck' OR error IS NULL`)) == 0
	})
	require.NoError(t, last.Signal(syscall.SIGTERM))
	require.NoError(t, last.AwaitExit(testenv.Timeout))
	require.Equal(t, committed, column(`SELECT item FROM orders ORDER BY item`))
	require.Equal(t, committed, column(`SELECT item FROM receipts ORDER BY item`), "one call for each committed order, and no other")
	require.Equal(t, []string{"stuck"}, column(`SELECT id FROM outbox`))
}

// Users of PgBouncer choose these modes, in which pgx does not know the types of parameters.
func TestOutbox_WithoutPreparedStatements(t *testing.T) {
	server := pgserver.Start(t)
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
		ctx := t.Context()
		cfg, err := pgxpool.ParseConfig(server.URL)
		require.NoError(t, err)
		cfg.ConnConfig.DefaultQueryExecMode = mode
		db, err := pgxpool.NewWithConfig(ctx, cfg)
		require.NoError(t, err)
		t.Cleanup(db.Close)
		_, err = db.Exec(ctx, outboxSchema+`; TRUNCATE outbox`)
		require.NoError(t, err)
		for _, item := range []string{"tea", "refused"} {
			require.NoError(t, pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
				_, err := Enqueue(ctx, tx, sendReceipt, item)
				return err
			}), mode)
		}
		onlyTea := func(_ context.Context, _ string, input []byte) error {
			if string(input) != `"tea"` {
				return errSoldOut
			}
			return nil
		}
		relay := Relay{DB: db, functions: map[string]submitFunc{sendReceipt.Name(): onlyTea}}
		_, err = relay.relayBatch(ctx, batchSize)
		require.NoError(t, err, mode)
		var left string
		require.NoError(t, db.QueryRow(ctx, `SELECT string_agg(input::text || error, '') FROM outbox`).Scan(&left))
		require.Equal(t, `"refused"`+errSoldOut.Error(), left, mode)
	}
}
