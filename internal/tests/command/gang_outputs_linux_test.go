//go:build integration

package command

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestGang_LosesNoOutputInSilence(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	u, shared := newFileUser(t, startCluster(t, 1, 1)), openFolder(t)
	const gang = "meros submit --wait --cpus 0.1 --mem 32 --count 3 "
	const refusal = `it has written the output "part-[12]", but a gang stores only the outputs of rank 0`

	assert.Regexp(t, refusal, u.sh(false, gang+`--out 'part-*' -- sh -c 'touch part-$MEROS_RANK'`))

	// The head ends once rank 1 has written, and the others are then killed.
	assert.Regexp(t, refusal, u.sh(false, gang+`--end-with-head --out 'part-*' -- sh -c 'touch part-$MEROS_RANK `+shared+`/$MEROS_RANK
		test $MEROS_RANK = 0 || exec sleep 1000; until test -e `+shared+`/1; do sleep 0.1; done'`))

	assert.Equal(t, "got/res/sum\n", u.sh(true, `echo 1 >raw.csv
		printf '#!/bin/sh\nmkdir res; test $MEROS_RANK != 0 || cp raw.csv res/sum\n' >job.sh
		`+gang+`--id head --in raw.csv --out '*' job.sh >/dev/null 2>&1 && meros fetch head got >/dev/null 2>&1 && find got -name sum`))
}
