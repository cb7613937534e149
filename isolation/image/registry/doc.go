// Package registry pulls images for package image from registries that speak the OCI distribution
// protocol, with retries. To enable it, call image.UseRegistry(registry.Open) before slave.Supervise.
// [DockerCredentials] reads logins from Docker's config.json.
package registry
