package services

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/netutil"

	"github.com/meros-project/meros/internal/base/servicename"
	"github.com/meros-project/meros/offer"
)

const (
	zone = offer.ServiceDomain + "."
	// A virtual IP does not change, while endpoints do. In seconds.
	virtualTTL, endpointTTL = 30, 1
	maxUDPBytes             = 1232 // of an answer; larger ones may be fragmented
	maxSRVBytes             = 8192 // of an SRV answer over UDP, for a client that asks for large ones
	maxDNSConns             = 512  // TCP connections at once, for each address
	// hostLabel begins the label that SRV targets add to a service's name, as in ip-10-0-0-5.
	hostLabel = "ip-"
	// peersLabel, before a service's name, stands for all its live instances, available or not.
	peersLabel = "_peers."
)

type dnsSocket struct {
	udp net.PacketConn
	tcp net.Listener
}

// listenDNS listens at the configured address, and at the resolver's if that does not cover it.
func (s *Server) listenDNS(ctx context.Context, resolver netip.Addr) error {
	at, _ := s.cfg.listenAddress()
	ips := []netip.Addr{at.Addr()}
	if !at.Addr().IsUnspecified() && at.Addr() != resolver {
		ips = append(ips, resolver)
	}
	tries := 10
	if s.inheritSockets(); s.listensAt(ips, at.Port()) {
		s.layout.dns = s.dns[0].address().Port()
		return nil
	} else if s.predecessor != nil { // the address has changed, and the port may be the same
		s.closeDNS()
		s.dismissPredecessor()
		tries = 250
	}
	for try := 0; ; try++ {
		err := s.listenAll(ips, at.Port())
		if err == nil {
			return nil
		}
		s.closeDNS()
		// A port that the system chose for UDP may be taken for TCP, and a child of a killed slave
		// may hold the port for a moment.
		if try == tries || !errors.Is(err, syscall.EADDRINUSE) || ctx.Err() != nil {
			return fmt.Errorf("listen for DNS on %s: %w", at, err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func (d dnsSocket) address() netip.AddrPort { return d.udp.LocalAddr().(*net.UDPAddr).AddrPort() }

// listensAt reports whether the server has exactly these sockets. Port 0 stands for any.
func (s *Server) listensAt(ips []netip.Addr, number uint16) bool {
	return slices.EqualFunc(s.dns, ips, func(d dnsSocket, ip netip.Addr) bool {
		return d.address().Addr().Unmap() == ip && (number == 0 || d.address().Port() == number)
	})
}

func (s *Server) closeDNS() {
	for _, d := range s.dns {
		_, _ = d.udp.Close(), d.tcp.Close()
	}
	s.dns = nil
}

func (s *Server) listenAll(ips []netip.Addr, number uint16) error {
	for _, ip := range ips {
		udp, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, number)))
		if err != nil {
			return err
		}
		number = udp.LocalAddr().(*net.UDPAddr).AddrPort().Port()
		tcp, err := net.Listen("tcp4", netip.AddrPortFrom(ip, number).String())
		if err != nil {
			_ = udp.Close()
			return err
		}
		s.dns = append(s.dns, dnsSocket{udp, tcp})
	}
	s.layout.dns = number
	return nil
}

func (s *Server) serveDNS(ctx context.Context, wg *sync.WaitGroup) {
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		client, _ := netip.ParseAddrPort(w.RemoteAddr().String())
		network := w.RemoteAddr().Network()
		// A query that is in progress at a shutdown is answered: the client would not repeat it.
		reply := s.answer(context.WithoutCancel(ctx), query, client.Addr().Unmap(), network)
		size := dns.MaxMsgSize
		if network == "udp" {
			size = udpLimit(query)
		}
		reply.Truncate(size)
		_ = w.WriteMsg(reply)
	})
	for _, d := range s.dns {
		for _, server := range []*dns.Server{{PacketConn: d.udp, UDPSize: dns.DefaultMsgSize}, {Listener: netutil.LimitListener(d.tcp, maxDNSConns)}} {
			started, ended := make(chan struct{}), make(chan struct{})
			server.Handler, server.NotifyStartedFunc = handler, func() { close(started) }
			wg.Go(func() {
				defer close(ended)
				if err := server.ActivateAndServe(); err != nil && ctx.Err() == nil {
					s.cfg.Logger.Error("the DNS server has stopped", "err", err)
				}
			})
			wg.Go(func() {
				select {
				case <-started:
					<-ctx.Done()
					_ = server.Shutdown()
				case <-ended:
				}
			})
		}
	}
}

// udpLimit returns the size of the largest answer to a query over UDP. HAProxy does not repeat a
// truncated SRV query over TCP. An offer of up to 4,096 bytes is many clients' default, and so is no
// sign that fragments reach them.
func udpLimit(query *dns.Msg) int {
	opt := query.IsEdns0()
	if opt == nil {
		return dns.MinMsgSize
	}

	offered := int(opt.UDPSize())
	asksForInstances := slices.ContainsFunc(query.Question, func(q dns.Question) bool {
		return q.Qtype == dns.TypeSRV && dns.IsSubDomain(zone, dns.CanonicalName(q.Name))
	})
	if asksForInstances && offered > dns.DefaultMsgSize {
		return min(offered, maxSRVBytes)
	}
	return min(offered, maxUDPBytes)
}

// answer resolves cluster names for everybody, and other names only for this host and its tasks.
func (s *Server) answer(ctx context.Context, query *dns.Msg, client netip.Addr, network string) *dns.Msg {
	reply := new(dns.Msg).SetReply(query)
	if query.Opcode != dns.OpcodeQuery || len(query.Question) != 1 {
		return reply.SetRcode(query, dns.RcodeNotImplemented)
	}
	local := client.IsLoopback() || client == s.resolver() || s.cfg.Bridge.Contains(client)
	reply.RecursionAvailable = local
	if opt := query.IsEdns0(); opt != nil {
		reply.SetEdns0(maxUDPBytes, false)
		if opt.Version() != 0 {
			reply.Rcode = dns.RcodeBadVers
			return reply
		}
	}

	q := query.Question[0]
	switch {
	case dns.IsSubDomain(zone, dns.CanonicalName(q.Name)):
		reply.Authoritative = true
		reply.Rcode = s.answerCluster(ctx, reply, q, local)
	case !local:
		reply.Rcode = dns.RcodeRefused
	default:
		if forwarded := s.upstream.exchange(ctx, query, network); forwarded != nil {
			return forwarded
		}
		reply.Rcode = dns.RcodeServerFailure
	}
	return reply
}

// A question is a parsed name: SERVICE, _PORT._PROTOCOL.SERVICE, its parent _PROTOCOL.SERVICE, or
// ip-A-B-C-D.SERVICE. In each, SERVICE may begin with peersLabel.
type question struct {
	service        string
	port, protocol string
	host           netip.Addr
	empty          bool // it is _PROTOCOL.SERVICE, which has no records
	peers          bool
}

func parseQuestion(name string) (q question, ok bool) {
	q.service = strings.TrimSuffix(dns.CanonicalName(name), "."+zone)
	labels := strings.SplitN(q.service, ".", 3)
	if len(labels) == 3 && strings.HasPrefix(labels[0], "_") && (labels[1] == "_tcp" || labels[1] == "_udp") {
		q = question{service: labels[2], port: labels[0][1:], protocol: labels[1][1:]}
	} else if len(labels) > 1 && (labels[0] == "_tcp" || labels[0] == "_udp") {
		q = question{service: strings.Join(labels[1:], "."), empty: true}
	} else if dashed, isHost := strings.CutPrefix(labels[0], hostLabel); isHost && len(labels) > 1 {
		if ip, err := netip.ParseAddr(strings.ReplaceAll(dashed, "-", ".")); err == nil && ip.Is4() {
			q = question{service: strings.Join(labels[1:], "."), host: ip}
		}
	}
	q.service, q.peers = strings.CutPrefix(q.service, peersLabel)
	return q, servicename.Validate(q.service) == nil
}

// answerCluster adds the records of a cluster name, and returns the response code. Negative answers
// have no SOA record, so that resolvers do not cache them: the service may start any moment.
func (s *Server) answerCluster(ctx context.Context, reply *dns.Msg, asked dns.Question, local bool) int {
	if dns.CanonicalName(asked.Name) == zone || s.answerMember(reply, asked) {
		return dns.RcodeSuccess
	}
	q, ok := parseQuestion(asked.Name)
	if !ok {
		return dns.RcodeNameError
	}
	found, err := s.lookup(ctx, q.service, !local)
	switch {
	case err != nil:
		return dns.RcodeServerFailure
	case found == nil && q == (question{service: q.service}) && s.isParent(q.service):
		return dns.RcodeSuccess // NXDOMAIN would deny all names below it too (RFC 8020)
	case found == nil:
		return dns.RcodeNameError
	case q.empty:
		return dns.RcodeSuccess
	}
	if q.peers {
		found = &service{Endpoints: slices.Concat(found.Endpoints, found.unavailable)}
		q.service = peersLabel + q.service // for the targets of SRV records
	}
	switch {
	case q.host.IsValid() && !found.runsOn(q.host):
		return dns.RcodeNameError
	case asked.Qtype == dns.TypeSRV && !q.host.IsValid():
		addSRV(reply, asked.Name, q, found)
	case asked.Qtype != dns.TypeA || q.protocol != "":
	case q.host.IsValid():
		reply.Answer = append(reply.Answer, recordA(asked.Name, q.host, endpointTTL))
	case !local || q.peers: // a virtual IP is of no use on another host, and leads to available instances
		for _, ip := range found.hosts() {
			reply.Answer = append(reply.Answer, recordA(asked.Name, ip, endpointTTL))
		}
	case !found.IP.IsValid():
		return dns.RcodeServerFailure
	default:
		reply.Answer = append(reply.Answer, recordA(asked.Name, found.IP, virtualTTL))
	}
	rand.Shuffle(len(reply.Answer), func(i, j int) { reply.Answer[i], reply.Answer[j] = reply.Answer[j], reply.Answer[i] })
	return dns.RcodeSuccess
}

func (s *Server) isParent(name string) bool {
	s.mu.Lock()
	served := s.served
	s.mu.Unlock()
	return served.isParent(name)
}

// runsOn must be cheap, because a load balancer asks it for each instance, every second. An IPv4
// address has only one spelling that parses.
func (s *service) runsOn(host netip.Addr) bool {
	ip := host.String()
	return slices.ContainsFunc(s.Endpoints, func(e offer.Endpoint) bool { return e.IP == ip })
}

// hosts returns the IPv4 addresses of the slaves that run an available instance.
func (s *service) hosts() (out []netip.Addr) {
	for _, e := range s.Endpoints {
		if ip, err := netip.ParseAddr(e.IP); err == nil && ip.Is4() {
			out = append(out, ip)
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out)
}

// addSRV adds a record for each instance: of the named port, or of its first.
func addSRV(reply *dns.Msg, name string, q question, found *service) {
	listed := map[netip.Addr]bool{}
	for _, e := range found.Endpoints {
		ip, err := netip.ParseAddr(e.IP)
		i := slices.IndexFunc(e.Ports, func(p offer.EndpointPort) bool {
			return q.protocol == "" || q.protocol == protocol(p.UDP) && strings.EqualFold(p.Name, q.port)
		})
		if err != nil || !ip.Is4() || i < 0 {
			continue
		}
		target := hostLabel + strings.ReplaceAll(ip.String(), ".", "-") + "." + q.service + "." + zone
		reply.Answer = append(reply.Answer, &dns.SRV{Hdr: header(name, dns.TypeSRV, endpointTTL), Weight: 1, Port: e.Ports[i].Number, Target: target})
		if !listed[ip] {
			listed[ip] = true
			reply.Extra = append(reply.Extra, recordA(target, ip, endpointTTL))
		}
	}
}

func header(name string, kind uint16, ttl uint32) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: ttl}
}

func recordA(name string, ip netip.Addr, ttl uint32) dns.RR {
	return &dns.A{Hdr: header(name, dns.TypeA, ttl), A: ip.AsSlice()}
}
