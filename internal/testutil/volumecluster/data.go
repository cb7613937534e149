package volumecluster

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/volumes"
)

// PutApp defines an app with n volumes. The query is that of Marathon's route.
func (c *Cluster) PutApp(id, query string, n int) {
	var mounts []string
	for i := range n {
		mounts = append(mounts, fmt.Sprintf(`{"containerPath":"data%d","mode":"RW","persistent":{"size":8,"onLoss":"wait"}}`, i))
	}
	c.Send(http.MethodPut, "/service/"+Marathon+"/v2/apps"+id+query,
		`{"cmd":"serve","cpus":0.1,"role":"db","container":{"type":"MESOS","volumes":[`+strings.Join(mounts, ",")+`]}}`)
}

// StartApp runs an app on Ash with one volume for each content, and returns the first volume's ID.
func (c *Cluster) StartApp(id string, contents ...string) string {
	require.NoError(c.t, c.Masters.Deactivate(c.t.Context(), Birch))
	c.PutApp(id, "", len(contents))
	owned := c.Await(id, volumes.InUse)
	require.NoError(c.t, c.Masters.Reactivate(c.t.Context(), Birch))

	for i, v := range owned {
		c.Write(v, contents[i])
	}
	return owned[0].ID
}

// Inventory is List, which must succeed.
func (c *Cluster) Inventory() volumes.Inventory {
	synctest.Wait()
	inv, err := c.List(c.t.Context())
	require.NoError(c.t, err)
	return inv
}

// Await returns an owner's volumes once the first is in one of the states.
func (c *Cluster) Await(owner string, states ...volumes.State) []volumes.Volume {
	c.t.Helper()
	for pause := time.Second; pause < time.Minute; pause *= 2 {
		time.Sleep(pause)
		if owned := c.Inventory().Of(owner); len(owned) > 0 && slices.Contains(states, owned[0].State) {
			return owned
		}
	}
	c.t.Fatalf("%s has no volume that is %v: %+v", owner, states, c.Inventory())
	return nil
}

// Dir returns a volume's directory.
func (c *Cluster) Dir(v volumes.Volume) string {
	return filepath.Join(c.dir, string(v.Slave), "slave", "volumes", "roles", v.Role, v.ID)
}

// Write sets the content of a volume's only file, as its task would.
func (c *Cluster) Write(v volumes.Volume, content string) {
	require.NoError(c.t, os.WriteFile(filepath.Join(c.Dir(v), fileName), []byte(content), 0o600))
}

// Read returns the contents of volumes, separated by commas.
func (c *Cluster) Read(all ...volumes.Volume) string {
	var contents []string
	for _, v := range all {
		content, _ := os.ReadFile(filepath.Join(c.Dir(v), fileName)) // an empty volume has no file
		contents = append(contents, string(content))
	}
	return strings.Join(contents, ",")
}

// Contents returns the content of each volume and trash entry by its ID.
func (c *Cluster) Contents() map[string]string {
	inv := c.Inventory()
	contents := map[string]string{}
	for _, v := range inv.Volumes {
		contents[v.ID] = c.Read(v)
	}
	for _, e := range inv.Trash {
		var saved bytes.Buffer
		_, err := c.Save(c.t.Context(), e.ID, &saved, volumes.Options{})
		require.NoError(c.t, err)
		contents[e.ID] = c.Unpack(&saved)
	}
	return contents
}

// Pack returns the archive of a volume with a content.
func (c *Cluster) Pack(content string) *bytes.Reader {
	var packed bytes.Buffer
	w := tar.NewWriter(&packed)
	require.NoError(c.t, w.WriteHeader(&tar.Header{Name: fileName, Mode: 0o600, Size: int64(len(content))}))
	_, err := io.WriteString(w, content)
	require.NoError(c.t, errors.Join(err, w.Close()))
	return bytes.NewReader(packed.Bytes())
}

// Unpack is the reverse of Pack.
func (c *Cluster) Unpack(archive io.Reader) string {
	for r := tar.NewReader(archive); ; {
		header, err := r.Next()
		require.NoError(c.t, err)
		if header.Name == fileName {
			content, err := io.ReadAll(r)
			require.NoError(c.t, err)
			return string(content)
		}
	}
}
