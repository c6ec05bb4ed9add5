package sim

// golangci-lint resolves the import of tools/lintrules in the module that it checks.
import _ "github.com/quasilyte/go-ruleguard/dsl"
