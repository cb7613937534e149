package launcher

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReadBody_NamesAnEmptyOne(t *testing.T) {
	for _, body := range []string{"", " \n"} {
		require.ErrorContains(t, readBody(httptest.NewRequest("POST", "/", strings.NewReader(body)), new(struct{})), "it is empty")
	}
}
