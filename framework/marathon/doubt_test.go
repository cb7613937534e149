package marathon

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/base/doubt"
)

// Released clients repeat a request after a 503, unless its message has these words.
func TestDoubt_KeepsItsStatusAndWords(t *testing.T) {
	for err, inDoubt := range map[*Error]bool{
		deposedInDoubt(): true,
		timedOutInDoubt(context.DeadlineExceeded): true,
		errNobody: false,
	} {
		w := httptest.NewRecorder()
		(&call{w: w}).fail(err)
		assert.Equal(t, http.StatusServiceUnavailable, w.Code, err)
		assert.Equal(t, inDoubt, strings.Contains(w.Body.String(), "carried out"), err)
		assert.Equal(t, inDoubt, w.Header().Get(doubt.Header) != "", err)
	}
}
