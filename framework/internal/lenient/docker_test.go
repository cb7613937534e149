package lenient

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestDocker_VolumesAndResolver(t *testing.T) {
	var d Docker
	for _, p := range [][2]string{{"volume", "/a/:/b"}, {"volume", "/c:/d:RO"}, {"add-host", "db:2001:db8::1"}, {"add-host", "my_db=[::1]"}, {"dns", "192.0.2.1"}} {
		require.NoError(t, d.Set(p[0], p[1]), p)
	}
	task := offer.Task{Command: &offer.Command{}}
	d.Apply(&task)
	require.Equal(t, []offer.Volume{{HostPath: "/a", ContainerPath: "/b"}, {HostPath: "/c", ContainerPath: "/d", ReadOnly: true}}, task.Volumes)
	require.Equal(t, &offer.Resolver{Hosts: []offer.HostEntry{{Name: "db", Address: "2001:db8::1"}, {Name: "my_db", Address: "::1"}},
		Nameservers: []string{"192.0.2.1"}}, task.Resolver)
	for _, p := range [][2]string{{"volume", "named:/b"}, {"volume", "/b"}, {"volume", "/a:/b:z"}, {"volume", "/a:/proc"}, {"add-host", "db"},
		{"add-host", "db:host-gateway"}, {"add-host", "a\nb:::1"}, {"dns", "example.org"}, {"dns", "fe80::1%\n"}} {
		require.ErrorContains(t, new(Docker).Set(p[0], p[1]), "must be", p)
	}
}
