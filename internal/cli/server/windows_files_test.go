package server

import (
	"crypto/tls"
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/meros-project/meros/master"
)

// windowsFiles saves text as Notepad does, and as PowerShell does.
func windowsFiles(t *testing.T, text string) (utf8File, utf16File string) {
	text = strings.ReplaceAll(text, "\n", "\r\n")
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	require.NoError(t, err)
	utf8File, utf16File = filepath.Join(t.TempDir(), "utf8"), filepath.Join(t.TempDir(), "utf16")
	require.NoError(t, os.WriteFile(utf8File, []byte("\ufeff"+text), 0o600))
	require.NoError(t, os.WriteFile(utf16File, []byte(wide), 0o600))
	return utf8File, utf16File
}

func TestWindowsFiles_Login(t *testing.T) {
	narrow, wide := windowsFiles(t, "ann:secret\n")
	for _, file := range []string{narrow, wide} {
		line, err := secretLine("http-notification-credentials", file)
		require.NoError(t, err)
		require.Equal(t, "ann:secret", line)
	}
}

func TestWindowsFiles_CA(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	narrow, wide := windowsFiles(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	for _, file := range []string{narrow, wide} {
		config, err := (&chronosFlags{mailCA: file}).mailTrust()
		require.NoError(t, err)
		conn, err := tls.Dial("tcp", server.Listener.Addr().String(), config)
		require.NoError(t, err)
		require.NoError(t, conn.Close())
	}
}

// Secrets that are stored open only with the same bytes as before.
func TestWindowsFiles_SecretKeyIsNotDecoded(t *testing.T) {
	key := strings.Repeat("k", 32)
	narrow, wide := windowsFiles(t, key)
	var cfg master.Config
	require.NoError(t, (&masterAccessFlags{secretKeys: []string{narrow, wide}}).configure(&cfg))
	require.Equal(t, key, string(cfg.SecretKeys[0]))
	require.Equal(t, "\xff\xfe"+strings.Repeat("k\x00", 32), string(cfg.SecretKeys[1]))
}
