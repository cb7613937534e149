package services

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/servicedial"
	"github.com/meros-project/meros/offer"
)

// A loneDirectory runs without a Server, in virtual time.
type loneDirectory struct {
	*Directory
	t    *testing.T
	sent []message.FollowServices
	stop func()
}

func runDirectory(t *testing.T, dir string) *loneDirectory {
	ctx, cancel := context.WithCancel(t.Context())
	d := &loneDirectory{t: t, stop: func() { cancel(); synctest.Wait() }}
	d.Directory = NewDirectory(dir, func(m message.FollowServices) { d.sent = append(d.sent, m) }, slog.New(slog.DiscardHandler))
	go d.Run(ctx)
	t.Cleanup(d.stop) // it may still be writing to dir
	return d
}

func (d *loneDirectory) take(m *message.Services) {
	d.Update(m)
	synctest.Wait()
}

func (d *loneDirectory) addressesOf(name string) []string {
	answer, err := d.Addresses(d.t.Context(), servicedial.Target{Name: name, Port: 80})
	require.NoError(d.t, err)
	return answer.Addresses
}

// servedBy returns a name with one instance on each of the slaves, whose IPs count from 127.0.0.1.
func servedBy(name string, slaves ...offer.SlaveID) message.ServiceUpdate {
	u := message.ServiceUpdate{Name: name, Exists: true}
	for i, slave := range slaves {
		u.Changes = append(u.Changes, message.EndpointChange{Endpoint: offer.Endpoint{Framework: "f", Task: offer.TaskID(slave), Slave: slave,
			IP: fmt.Sprint("127.0.0.", i+1), Ports: []offer.EndpointPort{{Number: 31000, VirtualPort: 80}}}})
	}
	return u
}

func TestDirectory_AnswersAfterARestartWithoutAMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		d := runDirectory(t, dir)
		d.take(&message.Services{Reset: true, All: true})
		stored, err := os.ReadDir(dir)
		require.NoError(t, err)
		require.Empty(t, stored)

		d.take(&message.Services{Updates: []message.ServiceUpdate{servedBy("db", "s1", "s2")}})
		d.Withdraw("db", "s1", "f", "s1")
		synctest.Wait()
		d.stop()

		d = runDirectory(t, dir)
		require.Equal(t, []string{"127.0.0.2:31000"}, d.addressesOf("db"))
		require.Empty(t, d.addressesOf("other"))
	})
}

// A master of release 14 reads only Begin, and then believes that names are served.
func TestDirectory_SetsBeginOnceSomebodyDials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := runDirectory(t, t.TempDir())
		d.Connected()
		_, err := d.Addresses(t.Context(), servicedial.Target{Name: "db", Port: 80})
		require.ErrorIs(t, err, errNoAnswer)
		d.Connected()
		require.Equal(t, []message.FollowServices{{Lookups: true}, {Lookups: true, Begin: true}, {Follow: []string{"db"}},
			{Lookups: true, Begin: true, Follow: []string{"db"}}}, d.sent)
	})
}

func TestServer_SendsDialsToTheVirtualIP(t *testing.T) {
	s := offline(t, Config{})
	s.take(t, &message.Services{Reset: true, All: true, Updates: []message.ServiceUpdate{servedBy("db", "s1")}})
	answer, err := s.Addresses(t.Context(), servicedial.Target{Name: "db", Port: 80})
	require.NoError(t, err)
	require.Equal(t, []string{s.served.Services["db"].IP.String() + ":80"}, answer.Addresses)
}

func TestDirectory_KeepsTheLastEndpointsOfUnheardSlaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := runDirectory(t, t.TempDir())
		d.take(&message.Services{Reset: true, All: true, Updates: []message.ServiceUpdate{
			servedBy("db", "dead", "heard"), servedBy("web", "heard", "dead"), servedBy("cache", "dead")}})

		// The new leader knows that db's second instance has ended, and that web's first has not.
		starting := message.ServiceUpdate{Name: "db", Exists: true, Replace: true}
		d.take(&message.Services{Reset: true, All: true, Unheard: []offer.SlaveID{"dead"},
			Updates: []message.ServiceUpdate{starting, servedBy("web", "heard")}})
		require.Equal(t, []string{"127.0.0.1:31000"}, d.addressesOf("db"))
		require.Equal(t, []string{"127.0.0.1:31000"}, d.addressesOf("web"))
		require.Len(t, d.addressesOf("cache"), 1)

		d.take(&message.Services{Updates: []message.ServiceUpdate{servedBy("db", "new")}})
		require.Len(t, d.addressesOf("db"), 1)
		require.EqualValues(t, "new", d.served.Services["db"].Endpoints[0].Slave)
		d.take(&message.Services{Reset: true, All: true})
		require.Empty(t, d.addressesOf("cache"))
	})
}

func TestServer_KeepsTheServicePortsOfUnheardSlaves(t *testing.T) {
	s := offline(t, Config{})
	ports := []message.ServicePort{{Port: 10000, Name: "db"}, {Port: 10001, Name: "ended"}}
	s.take(t, &message.Services{Reset: true, All: true, Ports: ports,
		Updates: []message.ServiceUpdate{servedBy("db", "dead"), servedBy("ended", "heard")}})
	s.take(t, &message.Services{Reset: true, All: true, Unheard: []offer.SlaveID{"dead"}})
	require.Equal(t, ports[:1], s.served.Ports)
	s.take(t, &message.Services{Reset: true, All: true})
	require.Empty(t, s.served.Ports)
}
