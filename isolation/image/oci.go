package image

// What an image is described by, as far as it is looked at: the documents of the OCI image format, which are those of Docker's second version too.
const (
	indexType    = "application/vnd.oci.image.index.v1+json"
	manifestType = "application/vnd.oci.image.manifest.v1+json"

	dockerManifest = "application/vnd.docker.distribution.manifest.v2+json"
	dockerList     = "application/vnd.docker.distribution.manifest.list.v2+json"

	configType   = "application/vnd.oci.image.config.v1+json"
	dockerConfig = "application/vnd.docker.container.image.v1+json"

	layoutFile = "oci-layout"
	indexFile  = "index.json"
	nameOfTag  = "org.opencontainers.image.ref.name" // the annotation

	nameOfImage = "io.containerd.image.name" // where docker save puts the rest of the name
)

type descriptor struct {
	MediaType   string            `json:"mediaType"`
	Digest      string            `json:"digest"`
	Size        int64             `json:"size"`
	Annotations map[string]string `json:"annotations"`
	Platform    *platform         `json:"platform"`
}

func (d descriptor) isIndex() bool { return d.MediaType == indexType || d.MediaType == dockerList }

func (d descriptor) isManifest() bool {
	return d.MediaType == manifestType || d.MediaType == dockerManifest
}

type platform struct {
	OS           string `json:"os"`
	Architecture string `json:"architecture"`
	Variant      string `json:"variant"`
}

type index struct {
	Manifests []descriptor `json:"manifests"`
}

type manifest struct {
	Config descriptor   `json:"config"`
	Layers []descriptor `json:"layers"`
}

type configuration struct {
	OS     string      `json:"os"`
	Config runSettings `json:"config"`
	RootFS struct {
		DiffIDs []string `json:"diff_ids"`
	} `json:"rootfs"`
}
