package access

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAuditFilter_LogsARepeatedReadOnceAMinute(t *testing.T) {
	var f auditFilter
	start, written := time.Now(), 0
	read := Record{Principal: "alice", Request: "GET /files/read", Action: ReadTask, Object: Object{Task: "a"}, Result: Allowed}
	for i := range 19 * 150 { // two and a half minutes of polling
		if read.Time = start.Add(time.Duration(i) * time.Second / 19); f.admit(&read) {
			written++
		}
	}
	assert.Equal(t, 3, written)
	read.Object.Task = "b"
	assert.True(t, f.admit(&read), "another task")
	read.Principal = "bob"
	assert.True(t, f.admit(&read), "another reader")
}

func TestAuditFilter_LimitsEachPrincipal(t *testing.T) {
	var f auditFilter
	flood := Record{Time: time.Now(), Principal: "alice", Action: SetRole, Result: Denied}
	var written []Record
	for range auditBurst + 500 {
		if r := flood; f.admit(&r) {
			written = append(written, r)
		}
	}
	require.Len(t, written, auditBurst+1)
	assert.True(t, written[auditBurst].Limited)
	assert.True(t, f.admit(&Record{Time: flood.Time, Principal: "bob", Action: SetRole, Result: Denied}))
	assert.True(t, f.admit(&Record{Time: flood.Time, Principal: "alice", Action: SetRole, Result: Allowed}))
	flood.Time = flood.Time.Add(time.Second)
	require.True(t, f.admit(&flood))
	assert.Equal(t, 499, flood.Omitted)
}
