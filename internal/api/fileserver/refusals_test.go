package fileserver

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/offer"
)

func TestServer_RefusedUploadIsItsOwnersProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for _, c := range []*files.Client{r.as("a"), r.slaveFor("a")} {
			_, err := c.PutBytes(t.Context(), files.KindFile, make([]byte, 1<<20+1))
			require.ErrorContains(t, err, "file_mib")
		}
		problems := r.server.Problems()
		require.Len(t, problems, 1)
		require.Contains(t, problems[0].String(), "principal a was refused an upload of 1048577 bytes, which would exceed its cap of 1 MiB")

		for i := range 2 * offer.MaxProblems {
			require.Error(t, r.server.checkRoom(caller{owner: fmt.Sprint(i)}, 1<<40, 0))
		}
		require.Len(t, r.server.Problems(), offer.MaxProblems)
		time.Sleep(message.ProblemEventTime + time.Second)
		require.Empty(t, r.server.Problems())
	})
}
