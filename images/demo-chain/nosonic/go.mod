module github.com/bytedance/sonic

go 1.26.8
