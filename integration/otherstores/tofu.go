package otherstores

// UseAWSProvider is a script that lets OpenTofu in this home folder run the provider of .ci/tools without `tofu init`. It
// fails if that is missing. After an init, every command would hash the provider's 1.3 GB.
const UseAWSProvider = `
provider=$(ls -d "$(dirname "$(command -v tofu)")"/../plugins/*/hashicorp/aws/*/*)
name=${provider##*/plugins/}
cat >"$HOME/.tofurc" <<END
provider_installation {
  dev_overrides {
    "${name%/*/*}" = "$provider"
  }
}
END
`
