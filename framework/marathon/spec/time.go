package spec

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/base/fielderr"
)

// A Time is a moment in milliseconds since 1970. The version of an app, a pod or a group is the Time of its change; zero means none.
type Time int64

const timeFormat = "2006-01-02T15:04:05.000Z"

// ParseTime reads what String writes.
func ParseTime(text string) (Time, error) {
	t, err := time.Parse(time.RFC3339Nano, text)
	if err != nil || t.Year() < 1971 || t.Year() > 9999 {
		return 0, fmt.Errorf("%s is not a time (allowed: such as 2015-09-30T09:09:17.614Z)", fielderr.Clip(text))
	}
	return Time(t.UnixMilli()), nil
}

// String writes the time as in 2015-09-30T09:09:17.614Z.
func (t Time) String() string { return t.Time().Format(timeFormat) }

// Time returns the moment in UTC; zero for zero.
func (t Time) Time() time.Time {
	if t == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(t)).UTC()
}

// MarshalJSON writes String, and null for zero.
func (t Time) MarshalJSON() ([]byte, error) {
	if t == 0 {
		return []byte("null"), nil
	}
	return []byte(`"` + t.String() + `"`), nil
}

// UnmarshalJSON reads what MarshalJSON writes.
func (t *Time) UnmarshalJSON(b []byte) error {
	var text *string
	if err := json.Unmarshal(b, &text); err != nil {
		return err
	}
	*t = 0
	if text == nil {
		return nil
	}
	var err error
	*t, err = ParseTime(*text)
	return err
}
