package masterhttp_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/masterhttp"
)

// A slow backup has the status 200 whatever its outcome, so only a success may end its answer.
func TestCreateBackup_LateFailureBreaksTheAnswerOff(t *testing.T) {
	outcome := make(chan error, 1)
	s := source(aView(t))
	s.Backups.Create = func(context.Context, bool) (any, error) { return map[string]string{"id": "b1"}, <-outcome }
	server := httptest.NewServer(masterhttp.New(s))
	defer server.Close()
	endLateWith := func(err error) ([]byte, error) {
		answer, postErr := http.Post(server.URL+"/backups", "", nil)
		outcome <- err
		require.NoError(t, postErr)
		defer answer.Body.Close()
		require.Equal(t, http.StatusOK, answer.StatusCode)
		return io.ReadAll(answer.Body)
	}

	body, err := endLateWith(nil)
	require.NoError(t, err)
	require.JSONEq(t, `{"id": "b1"}`, string(body))

	body, err = endLateWith(errors.New("the disk is full"))
	require.JSONEq(t, `{"error": "the disk is full"}`, string(body))
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}
