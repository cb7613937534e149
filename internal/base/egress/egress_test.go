package egress

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Real addresses appear only in tests of pure functions. Tests that send requests name listeners of
// their own, so a broken guard reaches nothing else.

func TestPolicyCheck(t *testing.T) {
	allow := []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")}
	for scope, addrs := range map[Scope]string{
		Public:   "93.184.216.34 2606:4700::1 2002:5db8:d822::1",
		Private:  "10.0.0.1 192.168.1.1 172.16.0.1 fd12::1 100.64.0.1 64:ff9b::a00:1",
		Loopback: "127.0.0.1 127.8.9.1 ::1 ::ffff:127.0.0.1 ::127.0.0.1 2002:7f00:1::1",
		Forbidden: "0.0.0.0 :: 0.1.2.3 169.254.169.254 ::ffff:169.254.169.254 fe80::1%eth0 fd00:ec2::254 fd20:ce::254 100.100.100.200 " +
			"168.63.129.16 192.0.0.192 224.0.0.1 ff02::1 255.255.255.255 64:ff9b::a9fe:a9fe",
	} {
		for text := range strings.FieldsSeq(addrs) {
			for _, c := range []struct {
				policy    Policy
				narrowest Scope
			}{{Policy{Allow: allow}, Private}, {Policy{Loopback: true}, Loopback}, {Policy{Allow: allow, FromPublic: true}, Public}} {
				got, err := c.policy.Check(netip.MustParseAddr(text))
				require.Equal(t, scope, got, text)
				require.Equal(t, scope <= c.narrowest, err == nil, "%s with %+v: %v", text, c.policy, err)
				require.Equal(t, err == nil, c.policy.CheckHost(text) == nil, text)
			}
		}
	}
	_, err := Policy{Allow: allow, FromPublic: true}.Check(netip.MustParseAddr("10.1.2.3"))
	require.NoError(t, err)
	_, err = Policy{FromPublic: true}.Check(netip.MustParseAddr("10.0.0.1"))
	require.EqualError(t, err, "a public address redirects to 10.0.0.1, a private address, which this slave does not allow")
}

func TestPolicyCheckHost(t *testing.T) {
	for host, want := range map[string]string{
		"169.254.169.254":           "169.254.169.254 is a link-local address, which this slave does not allow",
		"[fd00:ec2::254]":           "fd00:ec2::254 is a metadata service's address",
		"[::ffff:127.0.0.2]":        "127.0.0.2 is a loopback address",
		"0.0.0.0":                   "0.0.0.0 is an unspecified address",
		"METADATA.google.internal.": "a metadata service's name",
		"0x7f.2":                    "non-standard notation",
		"2852039166":                "non-standard notation",
		"0177.0.0.1":                "non-standard notation",
	} {
		require.ErrorContains(t, Policy{}.CheckHost(host), want)
	}
	for _, host := range []string{"example.org", "1password.example", "0xproject.example", "host1"} {
		require.NoError(t, Policy{}.CheckHost(host))
	}
}

func TestTransportCheckProxied(t *testing.T) {
	lookup := func(_ context.Context, _, host string) (addrs []netip.Addr, _ error) {
		for a := range strings.FieldsSeq(map[string]string{"public": "93.184.216.34", "private": "10.0.0.1",
			"both": "10.0.0.1 93.184.216.34", "mixed": "93.184.216.34 169.254.169.254"}[host]) {
			addrs = append(addrs, netip.MustParseAddr(a))
		}
		if addrs == nil {
			return nil, errors.New("no such host")
		}
		return addrs, nil
	}
	trusting := Transport{Proxy: Proxy{ResolvesNames: true}}
	for _, c := range []struct {
		transport Transport
		host      string
		scope     Scope
		err       string
	}{
		{host: "public"}, {host: "private", scope: Private}, {host: "both"},
		{host: "mixed", err: "link-local"},
		{transport: Transport{Policy: Policy{FromPublic: true}}, host: "both", err: "redirects to 10.0.0.1"},
		{host: "unknown", err: "--proxy-resolves-names"},
		{transport: trusting, host: "unknown"},
		{transport: trusting, host: "mixed", err: "link-local"},
		{transport: trusting, host: "a.LocalHost.", err: "loopback"},
		{transport: trusting, host: "0xa9fea9fe", err: "notation"},
		{transport: trusting, host: metadataName, err: "metadata"},
	} {
		scope, err := c.transport.checkProxied(t.Context(), c.host, lookup)
		if c.err != "" {
			require.ErrorContains(t, err, c.err, c.host)
			continue
		}
		require.NoError(t, err, c.host)
		require.Equal(t, c.scope, scope, c.host)
	}
}

func TestTransportChecksBeforeItConnects(t *testing.T) {
	var requests atomic.Int64
	server := func(answer string) *httptest.Server {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			_, _ = io.WriteString(w, answer+r.Header.Get("Proxy-Authorization"))
		}))
		t.Cleanup(s.Close)
		return s
	}
	origin, proxy := server("origin"), server("proxy ")
	address := origin.Listener.Addr().String()
	_, port, _ := net.SplitHostPort(address)
	// Loopback addresses bypass proxies. 0.0.0.0 does not, and leads to the same listener.
	unspecified, allow := "http://0.0.0.0:"+port, Policy{Allow: []netip.Prefix{netip.MustParsePrefix("0.0.0.0/32")}}
	via := Proxy{HTTP: "me:secret@" + proxy.Listener.Addr().String()}
	for name, c := range map[string]struct {
		transport Transport
		url, want string // want is empty for a refusal
	}{
		"forbidden":         {Transport{}, origin.URL, ""},
		"allowed":           {Transport{Policy: Policy{Loopback: true}}, origin.URL, "origin"},
		"trusted":           {Transport{Trusted: address}, origin.URL, "origin"},
		"forbidden proxied": {Transport{Proxy: via}, unspecified, ""},
		"proxy as target":   {Transport{Proxy: via}, proxy.URL, ""},
		"proxied":           {Transport{Proxy: via, Policy: allow}, unspecified, "proxy Basic bWU6c2VjcmV0"},
		"exempt from proxy": {Transport{Proxy: Proxy{HTTP: via.HTTP, NoProxy: "0.0.0.0"}, Policy: allow}, unspecified, "origin"},
	} {
		requests.Store(0)
		c.transport.Timeout = time.Minute
		resp, err := (&http.Client{Transport: &c.transport}).Get(c.url)
		if c.want == "" {
			require.ErrorAs(t, err, new(*RefusedError), name)
			require.Zero(t, requests.Load(), name)
			continue
		}
		require.NoError(t, err, name)
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, errors.Join(err, resp.Body.Close()))
		require.Equal(t, c.want, string(body), name)
	}
}

func TestProxyValidate(t *testing.T) {
	require.NoError(t, Proxy{HTTP: "proxy:3128", HTTPS: "socks5://me:secret@proxy"}.Validate())
	for _, text := range []string{"ftp://me:secret@proxy", "http://", "me:secret@a b"} {
		err := Proxy{HTTPS: text}.Validate()
		require.ErrorContains(t, err, "HTTPS is not a proxy's URL")
		require.NotContains(t, err.Error(), "secret")
	}
}
