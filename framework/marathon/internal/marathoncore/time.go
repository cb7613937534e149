package marathoncore

import (
	"time"

	"github.com/meros-project/meros/framework/marathon/spec"
)

// TimeOf cuts t to milliseconds; the zero time is 0.
func TimeOf(t time.Time) spec.Time {
	if t.IsZero() {
		return 0
	}
	return spec.Time(t.UnixMilli())
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }
