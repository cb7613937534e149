package registry

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDockerCredentials(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "docker-credential-fake"), []byte(`#!/bin/sh
read -r host
case $host in
unknown.example) echo "credentials not found in native keychain"; exit 1;;
locked.example) echo "the vault is sealed"; exit 1;;
esac
echo '{"Username":"helped","Secret":"for '$host'"}'
`), 0o755))
	path := filepath.Join(dir, "config.json")
	_, err := DockerCredentials(path)
	require.ErrorContains(t, err, "cannot be read: no such file")
	require.NoError(t, os.WriteFile(path, []byte("hunter2"), 0o600))
	_, err = DockerCredentials(path)
	require.ErrorContains(t, err, "is not JSON")

	require.NoError(t, os.WriteFile(path, []byte(`{
	"auths": {
		"https://index.docker.io/v1/": {"auth": "aHViOnNlY3JldDp3b3Jk"},
		"https://legacy.example/v2/": {"username": "old", "password": "plain"},
		"token.example": {"auth": "MDAwMDo=", "identitytoken": "refresh"},
		"helper.example": {},
		"bad.example": {"auth": "aHVudGVyMg=="}
	},
	"credHelpers": {"helper.example": "fake", "unknown.example": "fake", "locked.example": "fake", "missing.example": "missing"},
	"HttpHeaders": {"User-Agent": "Docker-Client"}
}`), 0o600))
	get, err := DockerCredentials(path)
	require.NoError(t, err)
	for host, want := range map[string]string{
		"docker.io": "hub secret:word", "index.docker.io": "hub secret:word", "registry-1.docker.io": "hub secret:word",
		"legacy.example": "old plain", "token.example": "<token> refresh", "helper.example": "helped for helper.example",
		"unknown.example": " ", "other.example": " ",
	} {
		user, password, err := get(t.Context(), host)
		require.NoError(t, err, host)
		require.Equal(t, want, user+" "+password, host)
	}
	for host, want := range map[string]string{"bad.example": "is not the base64", "locked.example": "the vault is sealed", "missing.example": "docker-credential-missing"} {
		_, _, err := get(t.Context(), host)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter2")
	}

	require.NoError(t, os.WriteFile(path, []byte(`{"auths":{"docker.io":{}},"credsStore":"fake"}`), 0o600))
	_, password, err := get(t.Context(), "docker.io")
	require.NoError(t, err)
	require.Equal(t, "for https://index.docker.io/v1/", password, "the file is read again")
}

func TestDockerCredentials_KeysOfDockerHub(t *testing.T) {
	const login, other = `{"username":"me","password":"right"}`, `{"username":"me","password":"wrong"}`
	path := filepath.Join(t.TempDir(), "auth.json")
	for _, auths := range []string{
		`"docker.io":` + login,
		`"index.docker.io":` + login,
		`"registry-1.docker.io":` + login,
		`"https://index.docker.io/v1/":{},"docker.io":` + login,
		`"docker.io":` + other + `,"https://index.docker.io/v1/":` + login,
	} {
		require.NoError(t, os.WriteFile(path, []byte(`{"auths":{`+auths+`}}`), 0o600))
		get, err := DockerCredentials(path)
		require.NoError(t, err)
		for host, want := range map[string]string{"docker.io": "right", "registry-1.docker.io": "right", "other.example": ""} {
			_, password, err := get(t.Context(), host)
			require.NoError(t, err)
			require.Equal(t, want, password, "%s in %s", host, auths)
		}
	}
}
