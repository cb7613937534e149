// Package mountns makes the mounts that a container's plan describes, inside its mount namespace,
// and the user namespaces that some of them need. Package isolation/namespace writes the plan, and
// the supervisor calls [Furnish].
package mountns
