package work

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSelectSubject_LargeGangFitsInARequest(t *testing.T) {
	s := &subject{kind: kindBatch, id: "fit-0_7"}
	for rank := range 1000 {
		s.batch.Members = append(s.batch.Members, fmt.Sprintf("fit-0-%d_7", rank))
	}
	query := url.Values{}
	selectSubject(query, s)
	require.Equal(t, "framework_id=&job=fit-0-0_7&ranks=1000", query.Encode())

	s.batch.Members = []string{"head-0", "worker"}
	query = url.Values{}
	selectSubject(query, s)
	require.Equal(t, "framework_id=&job=head-0&job=worker", query.Encode())
}
