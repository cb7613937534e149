package reach

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
)

func TestHandoverJudge(t *testing.T) {
	own := message.Reach{Masters: 4, Slaves: 20}
	repeats := []int{5, 65, 185, 425}
	for follower, want := range map[message.Reach][]int{ // the seconds of the hand-overs
		{Masters: 4, Slaves: 21}:                nil,
		{Masters: 3, Slaves: 22}:                repeats,
		{Masters: 2, Slaves: 40}:                nil,
		{Masters: 5, Slaves: 19}:                repeats,
		{Masters: 5, Slaves: 18}:                nil,
		{Masters: 5, Slaves: 40, Stalled: true}: nil,

		{Masters: 5, Slaves: 20, Handovers: 2, SinceHandover: time.Minute}: {60, 300},
		{Masters: 5, Slaves: 20, Handovers: 2, SinceHandover: time.Hour}:   repeats,
	} {
		var j handoverJudge
		var got []int
		for d := time.Duration(0); d < 10*time.Minute; d += transport.PollInterval {
			r := rival{Reach: follower}
			r.SinceHandover += d
			if heir, _ := j.step(time.Unix(1e9, 0).Add(d), own, []rival{r}, 5, 3*time.Second); heir != nil {
				got = append(got, int(d.Seconds()))
			}
		}
		require.Equal(t, want, got, "%+v", follower)
	}
}
