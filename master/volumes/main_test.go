//go:build linux

package volumes_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/testutil/volumecluster"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/master/volumes"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave"
)

const ash, birch = volumecluster.Ash, volumecluster.Birch

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	os.Exit(m.Run())
}

func withCluster(t *testing.T, play func(*testing.T, *volumecluster.Cluster)) {
	defer func() { dial.Substitute = nil }()
	synctest.Test(t, func(t *testing.T) {
		c := volumecluster.New(t)
		dial.Substitute = c.Dial
		c.Start()
		play(t, c)
	})
}

func errorOf(_ volumes.Result, err error) error { return err }

func inDoubt(err error) bool {
	refusal, ok := errors.AsType[*client.Error](err)
	return ok && refusal.Status == http.StatusGatewayTimeout
}

// answering gives its own answer to the requests whose path contains a text.
func answering(text string, status int, body string) volumecluster.Interceptor {
	return func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if strings.Contains(r.URL.Path, text) {
			http.Error(w, body, status)
		} else {
			server.ServeHTTP(w, r)
		}
	}
}

// startObject creates store/db, and returns its volume.
func startObject(c *volumecluster.Cluster, awaitData bool) volumes.Volume {
	c.Send(http.MethodPut, fmt.Sprint("/service/store/v1/objects/db?await_data=", awaitData), `{"spec":1}`)
	return c.Await("store/db", volumes.InUse, volumes.Lost)[0]
}

// createVolume makes a volume of no framework. With an app's form of ID, it is an orphan.
func createVolume(c *volumecluster.Cluster, on offer.SlaveID, id string) {
	disk := `"name":"disk","type":"SCALAR","scalar":{"value":8},
		"reservations":[{"type":"DYNAMIC","role":"other","labels":{"labels":[{"key":"instance","value":"1"}]}}]`
	volume := disk + `,"disk":{"persistence":{"id":"` + id + `"},"volume":{"mode":"RW","container_path":"data"}}`
	c.Send(http.MethodPost, "/api/v1", fmt.Sprintf(`{"type":"RESERVE_RESOURCES","reserve_resources":{"agent_id":{"value":%q},"resources":[{%s}]}}`, on, disk))
	c.Send(http.MethodPost, "/api/v1", fmt.Sprintf(`{"type":"CREATE_VOLUMES","create_volumes":{"agent_id":{"value":%q},"volumes":[{%s}]}}`, on, volume))
	synctest.Wait()
	c.Write(volumes.Volume{ID: id, Role: "other", Slave: on}, "old")
}
