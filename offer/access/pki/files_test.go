package pki_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/offer/access/pki"
)

// outside returns the files of a new authority, with a certificate for the host m.
func outside(t *testing.T) pki.Files {
	dir := t.TempDir()
	_, err := pki.Init(pki.InitConfig{Dir: dir, Address: "m:1"})
	require.NoError(t, err)
	c, err := pki.Open(t.Context(), pki.Config{Dir: dir})
	require.NoError(t, err)
	return c.Files()
}

func replace(t *testing.T, path, with string) {
	text, err := os.ReadFile(with)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, append([]byte("\ufeff"), bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n"))...), 0o600))
}

func TestLoadFollowsFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files, next := outside(t), outside(t)
		var log bytes.Buffer
		files.Logger = slog.New(slog.NewTextHandler(&log, nil))
		load := func(f pki.Files) *pki.Credentials {
			c, err := pki.Load(f)
			require.NoError(t, err)
			return c
		}
		c, network := load(files), memtransport.New()
		cfg, nextCfg := c.TLS(), load(next).TLS()
		plain, err := network.Listen(t.Context(), "m:1")
		require.NoError(t, err)
		ln := transport.ListenTLS(plain, cfg)
		defer ln.Close()
		go func() {
			for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
				go func(conn net.Conn) { _, _ = io.Copy(conn, conn); conn.Close() }(conn)
			}
		}()
		echo := func(conn net.Conn) error {
			if _, err := conn.Write([]byte{1}); err != nil {
				return err
			}
			_, err := conn.Read(make([]byte, 1))
			return err
		}
		dial := func(cfg *tls.Config) (net.Conn, error) {
			conn, err := transport.Dialer{Network: network, TLS: cfg}.Dial(t.Context(), "m:1", transport.HTTP)
			if err != nil {
				return nil, err
			}
			t.Cleanup(func() { conn.Close() })
			return conn, echo(conn)
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { assert.NoError(t, c.Run(ctx)) }()
		pass := func() { time.Sleep(2 * time.Second); synctest.Wait() }

		old, err := dial(cfg)
		require.NoError(t, err)
		_, err = dial(nextCfg)
		require.Error(t, err)
		require.Empty(t, log.String())

		require.NoError(t, os.WriteFile(files.Cert, []byte("half written"), 0o600))
		pass()
		require.Contains(t, log.String(), "keeping the previous ones")
		_, err = dial(cfg)
		require.NoError(t, err)

		replace(t, files.CA, next.CA)
		replace(t, files.Cert, next.Cert)
		require.NoError(t, os.Chmod(files.Key, 0o644))
		pass()
		require.Contains(t, log.String(), "every user can read a private key")
		require.Error(t, echo(old), "its authority is no longer in the file")
		for _, client := range []*tls.Config{cfg, nextCfg} {
			_, err = dial(client)
			require.NoError(t, err)
		}
	})
}

func TestLoadNamesTheFile(t *testing.T) {
	good, empty := outside(t), filepath.Join(t.TempDir(), "empty")
	require.NoError(t, os.WriteFile(empty, nil, 0o600))
	for want, files := range map[string]pki.Files{
		`Files.CA "": is required`:        {},
		`Files.CA "` + empty + `": must`:  {CA: empty},
		`Files.Key "": is required`:       {CA: good.CA, Cert: good.Cert},
		`Files.Cert "` + empty + `": tls`: {CA: good.CA, Cert: empty, Key: good.Key},
	} {
		_, err := pki.Load(files)
		require.ErrorContains(t, err, want)
	}
}

// A command that is running must not present a certificate that meros ca rotate has just replaced.
func TestLoadPresentsARenewedLoginAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files, next := outside(t), outside(t)
		c, err := pki.Load(files)
		require.NoError(t, err)
		cfg := c.TLS()
		replace(t, files.Cert, next.Cert)
		want, err := tls.LoadX509KeyPair(next.Cert, next.Key)
		require.NoError(t, err)
		got, err := cfg.GetClientCertificate(nil)
		require.NoError(t, err)
		require.True(t, want.Leaf.Equal(got.Leaf))
	})
}
