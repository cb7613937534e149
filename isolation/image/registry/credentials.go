package registry

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/credentials"
)

// tokenUser is the user name with which Docker's credential helpers mark an identity token.
const tokenUser = "<token>"

// DockerCredentials returns a function for image.StoreConfig.Credentials that reads a config.json
// as docker login writes it: auths with passwords or identity tokens, credHelpers and credsStore.
// The file is read again for every pull, so it can be replaced while the slave runs. A helper,
// docker-credential-NAME, is found on the slave's PATH and runs with the slave's rights, for
// at most a minute.
func DockerCredentials(path string) (func(ctx context.Context, host string) (user, password string, err error), error) {
	if _, err := openCredentials(path); err != nil {
		return nil, err
	}
	return func(ctx context.Context, host string) (string, string, error) {
		store, err := openCredentials(path)
		if err != nil {
			return "", "", err
		}
		c, err := findLogin(ctx, store, host)
		switch {
		case err != nil && strings.Contains(err.Error(), "auth field"): // the error quotes the secret
			return "", "", errors.New(`the "auth" entry is not the base64 of USER:PASSWORD`)
		case err != nil:
			return "", "", fmt.Errorf("credential helper: %w", err)
		case c.RefreshToken != "":
			return tokenUser, c.RefreshToken, nil
		}
		return c.Username, c.Password, nil
	}, nil
}

// findLogin looks for Docker Hub's login under each of its names: docker writes the first, and podman
// the second.
func findLogin(ctx context.Context, store credentials.Store, host string) (c auth.Credential, err error) {
	keys := []string{"https://index.docker.io/v1/", "docker.io", "index.docker.io", "registry-1.docker.io"}
	if !slices.Contains(keys, host) {
		keys = []string{host}
	}
	for _, key := range keys {
		if c, err = askStore(ctx, store, key); err != nil || c != auth.EmptyCredential {
			break
		}
	}
	return c, err
}

const helperTimeout = time.Minute

// askStore returns when ctx ends. The library kills a helper then, but goes on waiting for any child
// of it that holds its output open.
func askStore(ctx context.Context, store credentials.Store, server string) (auth.Credential, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, helperTimeout, fmt.Errorf("no answer in %v", helperTimeout))
	defer cancel()
	var c auth.Credential
	answered := make(chan error, 1)
	go func() {
		var err error
		c, err = store.Get(ctx, server)
		answered <- err
	}()

	select {
	case err := <-answered:
		return c, err
	case <-ctx.Done():
		return auth.Credential{}, context.Cause(ctx)
	}
}

func openCredentials(path string) (credentials.Store, error) {
	f, err := os.Open(path) // NewStore takes a missing file for an empty one
	if err != nil {
		return nil, fmt.Errorf("the file cannot be read: %w", errors.Unwrap(err))
	}
	defer f.Close()
	store, err := credentials.NewStore(path, credentials.StoreOptions{})
	if err != nil { // the error may quote the file
		return nil, errors.New(`the file is not JSON such as {"auths":{"HOST":{"auth":"base64 of USER:PASSWORD"}}}`)
	}
	return store, nil
}
