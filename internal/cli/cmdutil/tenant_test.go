package cmdutil

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func TestOrUpgrade(t *testing.T) {
	assert.ErrorContains(t, OrUpgrade(&client.Error{Status: http.StatusNotFound, Message: "404 page not found"}), "upgrade the masters")
	missing := &client.Error{Status: http.StatusNotFound, Reason: offer.ReasonUnknownID}
	assert.Same(t, missing, OrUpgrade(missing))
}
