apiVersion: rollcall.dev/v1alpha1
createdAt: "2027-01-09T22:51:48Z"
digest: bee882a26b9af9ed7b13e23ea0cdc5bf8dc437e1b7e10a2535dd7a866d48f42a
genesis:
  data:
    chain_id: |
      interactions-1
    genesis.json: |-
      {
       "app_hash": null,
       "app_name": "demo-chain",
       "app_state": {
        "auth": {
         "accounts": [
          {
           "@type": "/cosmos.auth.v1beta1.BaseAccount",
           "account_number": "0",
           "address": "cosmos196cf2u4zdrzlpv2u86k4vrm6k6jkjwjq0kp098",
           "pub_key": null,
           "sequence": "0"
          },
          {
           "@type": "/cosmos.auth.v1beta1.BaseAccount",
           "account_number": "1",
           "address": "cosmos1exag55dpqv4vj9fnmgr3f24w3xv3pqe7hl98l2",
           "pub_key": null,
           "sequence": "0"
          },
          {
           "@type": "/cosmos.auth.v1beta1.BaseAccount",
           "account_number": "2",
           "address": "cosmos1fa5ywmsu6henr2t3qz5l4emnr29rn06l8t92tx",
           "pub_key": null,
           "sequence": "0"
          },
          {
           "@type": "/cosmos.auth.v1beta1.BaseAccount",
           "account_number": "3",
           "address": "cosmos149rndlcuesqz363dd6dyvx47wul7mrwehx6zm9",
           "pub_key": null,
           "sequence": "0"
          },
          {
           "@type": "/cosmos.auth.v1beta1.BaseAccount",
           "account_number": "4",
           "address": "cosmos16q900gtdj9v0tvcr8tw5tav5svs7vl7m20ljad",
           "pub_key": null,
           "sequence": "0"
          },
          {
           "@type": "/cosmos.auth.v1beta1.BaseAccount",
           "account_number": "5",
           "address": "cosmos1t52xrxr6szrnsgw7sfjjr7e8p2cqp23zdcassh",
           "pub_key": null,
           "sequence": "0"
          }
         ],
         "params": {
          "max_memo_characters": "256",
          "sig_verify_cost_ed25519": "590",
          "sig_verify_cost_secp256k1": "1000",
          "tx_sig_limit": "7",
          "tx_size_cost_per_byte": "10"
         }
        },
        "bank": {
         "balances": [
          {
           "address": "cosmos196cf2u4zdrzlpv2u86k4vrm6k6jkjwjq0kp098",
           "coins": [
            {
             "denom": "stake",
             "amount": "100000000000"
            }
           ]
          },
          {
           "address": "cosmos1exag55dpqv4vj9fnmgr3f24w3xv3pqe7hl98l2",
           "coins": [
            {
             "denom": "stake",
             "amount": "100000000000"
            }
           ]
          },
          {
           "address": "cosmos1fa5ywmsu6henr2t3qz5l4emnr29rn06l8t92tx",
           "coins": [
            {
             "denom": "stake",
             "amount": "100000000000"
            }
           ]
          },
          {
           "address": "cosmos149rndlcuesqz363dd6dyvx47wul7mrwehx6zm9",
           "coins": [
            {
             "denom": "stake",
             "amount": "100000000000"
            }
           ]
          },
          {
           "address": "cosmos16q900gtdj9v0tvcr8tw5tav5svs7vl7m20ljad",
           "coins": [
            {
             "denom": "stake",
             "amount": "100000000000"
            }
           ]
          },
          {
           "address": "cosmos1t52xrxr6szrnsgw7sfjjr7e8p2cqp23zdcassh",
           "coins": [
            {
             "denom": "stake",
             "amount": "100000000000"
            }
           ]
          }
         ],
         "denom_metadata": [],
         "params": {
          "default_send_enabled": true,
          "send_enabled": []
         },
         "send_enabled": [],
         "supply": []
        },
        "consensus": null,
        "distribution": {
         "delegator_starting_infos": [],
         "delegator_withdraw_infos": [],
         "fee_pool": {
          "community_pool": []
         },
         "outstanding_rewards": [],
         "params": {
          "base_proposer_reward": "0.000000000000000000",
          "bonus_proposer_reward": "0.000000000000000000",
          "community_tax": "0.020000000000000000",
          "withdraw_addr_enabled": true
         },
         "previous_proposer": "",
         "validator_accumulated_commissions": [],
         "validator_current_rewards": [],
         "validator_historical_rewards": [],
         "validator_slash_events": []
        },
        "evidence": {
         "evidence": []
        },
        "genutil": {
         "gen_txs": [
          {
           "auth_info": {
            "fee": {
             "amount": [],
             "gas_limit": "200000"
            },
            "signer_infos": [
             {
              "mode_info": {
               "single": {
                "mode": "SIGN_MODE_DIRECT"
               }
              },
              "public_key": {
               "@type": "/cosmos.crypto.secp256k1.PubKey",
               "key": "A14mSSkWDAfzc6azcICzm5TcwtjPrMXJ1eiCOaspwO+Y"
              },
              "sequence": "0"
             }
            ]
           },
           "body": {
            "messages": [
             {
              "@type": "/cosmos.staking.v1beta1.MsgCreateValidator",
              "commission": {
               "max_change_rate": "0.010000000000000000",
               "max_rate": "0.200000000000000000",
               "rate": "0.100000000000000000"
              },
              "delegator_address": "cosmos196cf2u4zdrzlpv2u86k4vrm6k6jkjwjq0kp098",
              "description": {
               "moniker": "validator-0"
              },
              "min_self_delegation": "1",
              "pubkey": {
               "@type": "/cosmos.crypto.ed25519.PubKey",
               "key": "3Tsi+7LL460LgmVtinbJe+JZHrzK3dIsPjRwLkCRj28="
              },
              "validator_address": "cosmosvaloper196cf2u4zdrzlpv2u86k4vrm6k6jkjwjq2z46f5",
              "value": {
               "amount": "100000000",
               "denom": "stake"
              }
             }
            ]
           },
           "signatures": [
            "JendOoh6kWw8r+GhaTO7rwXe3WbOUHwVKmiwfFABPw1QjE8aVvdlg4NLzpbqOxSfZvZSwamS53w4n1bjrN8SpQ=="
           ]
          },
          {
           "auth_info": {
            "fee": {
             "amount": [],
             "gas_limit": "200000"
            },
            "signer_infos": [
             {
              "mode_info": {
               "single": {
                "mode": "SIGN_MODE_DIRECT"
               }
              },
              "public_key": {
               "@type": "/cosmos.crypto.secp256k1.PubKey",
               "key": "Ar7hJ09ZiaNZ8/9tf+6tD3GGMFtewJW9GNCInXA4M1t2"
              },
              "sequence": "0"
             }
            ]
           },
           "body": {
            "messages": [
             {
              "@type": "/cosmos.staking.v1beta1.MsgCreateValidator",
              "commission": {
               "max_change_rate": "0.010000000000000000",
               "max_rate": "0.200000000000000000",
               "rate": "0.100000000000000000"
              },
              "delegator_address": "cosmos1exag55dpqv4vj9fnmgr3f24w3xv3pqe7hl98l2",
              "description": {
               "moniker": "validator-1"
              },
              "min_self_delegation": "1",
              "pubkey": {
               "@type": "/cosmos.crypto.ed25519.PubKey",
               "key": "7vsE+uT/Kp09bISk0198VpgEONgOoH+JFpVm6ynL81E="
              },
              "validator_address": "cosmosvaloper1exag55dpqv4vj9fnmgr3f24w3xv3pqe7jt3jne",
              "value": {
               "amount": "100000000",
               "denom": "stake"
              }
             }
            ]
           },
           "signatures": [
            "BU14/weoRpngP2TOXJNAFoHfM/KBcVNtR15UcCkIWMsIx5s7N8Tg7SVH383Moa97lUa0Qvla5ze2Si1OlfG5Rw=="
           ]
          },
          {
           "auth_info": {
            "fee": {
             "amount": [],
             "gas_limit": "200000"
            },
            "signer_infos": [
             {
              "mode_info": {
               "single": {
                "mode": "SIGN_MODE_DIRECT"
               }
              },
              "public_key": {
               "@type": "/cosmos.crypto.secp256k1.PubKey",
               "key": "A2CPnvDidmk7mtOz2j1+FbetoTxLREt18vEVkt1hbgj3"
              },
              "sequence": "0"
             }
            ]
           },
           "body": {
            "messages": [
             {
              "@type": "/cosmos.staking.v1beta1.MsgCreateValidator",
              "commission": {
               "max_change_rate": "0.010000000000000000",
               "max_rate": "0.200000000000000000",
               "rate": "0.100000000000000000"
              },
              "delegator_address": "cosmos1fa5ywmsu6henr2t3qz5l4emnr29rn06l8t92tx",
              "description": {
               "moniker": "validator-2"
              },
              "min_self_delegation": "1",
              "pubkey": {
               "@type": "/cosmos.crypto.ed25519.PubKey",
               "key": "S6qRjY1bhzqqOtaIbwKVKKaubv9vYYyvwbPd33/MZI0="
              },
              "validator_address": "cosmosvaloper1fa5ywmsu6henr2t3qz5l4emnr29rn06lzl3l84",
              "value": {
               "amount": "100000000",
               "denom": "stake"
              }
             }
            ]
           },
           "signatures": [
            "4h9IjkFdXkJrC6+bz+FgB/65r/Y/OmYw5Esg52FldtA+jfmGGn//KqyTOOkIPDJzkG3IGr32wPYAJSB1RJQtVQ=="
           ]
          },
          {
           "auth_info": {
            "fee": {
             "amount": [],
             "gas_limit": "200000"
            },
            "signer_infos": [
             {
              "mode_info": {
               "single": {
                "mode": "SIGN_MODE_DIRECT"
               }
              },
              "public_key": {
               "@type": "/cosmos.crypto.secp256k1.PubKey",
               "key": "Ai3WeAYK4ljZSYGIHV4oAR5Ig2p8UOJ9JN+2QApT/Pfs"
              },
              "sequence": "0"
             }
            ]
           },
           "body": {
            "messages": [
             {
              "@type": "/cosmos.staking.v1beta1.MsgCreateValidator",
              "commission": {
               "max_change_rate": "0.010000000000000000",
               "max_rate": "0.200000000000000000",
               "rate": "0.100000000000000000"
              },
              "delegator_address": "cosmos149rndlcuesqz363dd6dyvx47wul7mrwehx6zm9",
              "description": {
               "moniker": "validator-3"
              },
              "min_self_delegation": "1",
              "pubkey": {
               "@type": "/cosmos.crypto.ed25519.PubKey",
               "key": "lZyzMsansxFKyP8XFLZ8kWks8K1VQFMsvIN87wgE1RM="
              },
              "validator_address": "cosmosvaloper149rndlcuesqz363dd6dyvx47wul7mrwejjwhhk",
              "value": {
               "amount": "100000000",
               "denom": "stake"
              }
             }
            ]
           },
           "signatures": [
            "3pQFG/1E0oyxSmDsZKm0+jtAV2tfxLu/04Vv5mGRydtTegjpHS1oRE/a/JECJ9egez+64nZG07Sa9h8F4+XqXw=="
           ]
          }
         ]
        },
        "gov": {
         "constitution": "",
         "deposit_params": null,
         "deposits": [],
         "params": {
          "burn_proposal_deposit_prevote": false,
          "burn_vote_quorum": false,
          "burn_vote_veto": true,
          "expedited_min_deposit": [
           {
            "amount": "50000000",
            "denom": "stake"
           }
          ],
          "expedited_threshold": "0.667000000000000000",
          "expedited_voting_period": "1s",
          "max_deposit_period": "172800s",
          "min_deposit": [
           {
            "amount": "10000000",
            "denom": "stake"
           }
          ],
          "min_deposit_ratio": "0.010000000000000000",
          "min_initial_deposit_ratio": "0.000000000000000000",
          "proposal_cancel_dest": "",
          "proposal_cancel_ratio": "0.500000000000000000",
          "quorum": "0.1",
          "threshold": "0.500000000000000000",
          "veto_threshold": "0.334000000000000000",
          "voting_period": "2s"
         },
         "proposals": [],
         "starting_proposal_id": "1",
         "tally_params": null,
         "votes": [],
         "voting_params": null
        },
        "mint": {
         "minter": {
          "annual_provisions": "0.000000000000000000",
          "inflation": "0.130000000000000000"
         },
         "params": {
          "blocks_per_year": "6311520",
          "goal_bonded": "0.670000000000000000",
          "inflation_max": "0.200000000000000000",
          "inflation_min": "0.070000000000000000",
          "inflation_rate_change": "0.130000000000000000",
          "mint_denom": "stake"
         }
        },
        "runtime": null,
        "slashing": {
         "missed_blocks": [],
         "params": {
          "downtime_jail_duration": "1s",
          "min_signed_per_window": "0.1",
          "signed_blocks_window": "150",
          "slash_fraction_double_sign": "0.050000000000000000",
          "slash_fraction_downtime": "0.010000000000000000"
         },
         "signing_infos": []
        },
        "staking": {
         "delegations": [],
         "exported": false,
         "last_total_power": "0",
         "last_validator_powers": [],
         "params": {
          "bond_denom": "stake",
          "historical_entries": 10000,
          "max_entries": 7,
          "max_validators": 100,
          "min_commission_rate": "0.000000000000000000",
          "unbonding_time": "600s"
         },
         "redelegations": [],
         "unbonding_delegations": [],
         "validators": []
        },
        "upgrade": {}
       },
       "app_version": "",
       "chain_id": "interactions-1",
       "consensus": {
        "params": {
         "abci": {
          "vote_extensions_enable_height": "0"
         },
         "block": {
          "max_bytes": "22020096",
          "max_gas": "-1"
         },
         "evidence": {
          "max_age_duration": "172800000000000",
          "max_age_num_blocks": "100000",
          "max_bytes": "1048576"
         },
         "validator": {
          "pub_key_types": [
           "ed25519"
          ]
         },
         "version": {
          "app": "0"
         }
        }
       },
       "genesis_time": "2027-01-09T22:51:21.980949444Z",
       "initial_height": 1
      }
    inputs.json: |
      {
        "settings": {
          "gov.params.expedited_voting_period": "1s",
          "gov.params.quorum": "0.1",
          "gov.params.voting_period": "2s",
          "slashing.params.downtime_jail_duration": "1s",
          "slashing.params.min_signed_per_window": "0.1",
          "slashing.params.signed_blocks_window": "150",
          "staking.params.unbonding_time": "600s"
        },
        "variables": {
          "ROLLCALL_GENESIS_FUNDS": "100000000000stake",
          "ROLLCALL_GENESIS_STAKE": "100000000stake",
          "ROLLCALL_GENESIS_VOTING_PERIOD": "30s"
        }
      }
    later_peers: |
      006197147b10ea06cdd2bcc1976b65d0f2d699b3@validator-4.validator:26656,7ac8bfa6b7b3a708b73b4543cb320f8004fdf1a4@validator-5.validator:26656
    network.json: |
      {
        "chainID": "interactions-1",
        "validators": 4,
        "nodes": [
          {
            "name": "validator-0",
            "ordinal": 0,
            "genesis": true,
            "nodeID": "c6bf17fece321320682e7da17e869034833fdba9",
            "consensusAddress": "730C45650FE233BA205C265D324575F72C094A14",
            "operator": "cosmosvaloper196cf2u4zdrzlpv2u86k4vrm6k6jkjwjq2z46f5",
            "account": "cosmos196cf2u4zdrzlpv2u86k4vrm6k6jkjwjq0kp098"
          },
          {
            "name": "validator-1",
            "ordinal": 1,
            "genesis": true,
            "nodeID": "22b9dc9d04d60ae16df0434cafb71d0c80c871b1",
            "consensusAddress": "0068C864F5ED497C874623CF274C685C26ACC04D",
            "operator": "cosmosvaloper1exag55dpqv4vj9fnmgr3f24w3xv3pqe7jt3jne",
            "account": "cosmos1exag55dpqv4vj9fnmgr3f24w3xv3pqe7hl98l2"
          },
          {
            "name": "validator-2",
            "ordinal": 2,
            "genesis": true,
            "nodeID": "1f5dc71aaa5ddbd4dc23be65ca7f6eb57f670ae8",
            "consensusAddress": "196A2AD8313B6FA6414F93ED94A6FA4A6ACAF2BF",
            "operator": "cosmosvaloper1fa5ywmsu6henr2t3qz5l4emnr29rn06lzl3l84",
            "account": "cosmos1fa5ywmsu6henr2t3qz5l4emnr29rn06l8t92tx"
          },
          {
            "name": "validator-3",
            "ordinal": 3,
            "genesis": true,
            "nodeID": "4bfa741b9ccc1a0bdc847c82644d15bafaf2f556",
            "consensusAddress": "2F195F6EEC31B485CD18BC46553325625AB46BDE",
            "operator": "cosmosvaloper149rndlcuesqz363dd6dyvx47wul7mrwejjwhhk",
            "account": "cosmos149rndlcuesqz363dd6dyvx47wul7mrwehx6zm9"
          },
          {
            "name": "validator-4",
            "ordinal": 4,
            "genesis": false,
            "nodeID": "006197147b10ea06cdd2bcc1976b65d0f2d699b3",
            "consensusAddress": "6BE9E9A93460129838EADDDD48E31501D8D4C2A5",
            "operator": "cosmosvaloper16q900gtdj9v0tvcr8tw5tav5svs7vl7m0mt837",
            "account": "cosmos16q900gtdj9v0tvcr8tw5tav5svs7vl7m20ljad"
          },
          {
            "name": "validator-5",
            "ordinal": 5,
            "genesis": false,
            "nodeID": "7ac8bfa6b7b3a708b73b4543cb320f8004fdf1a4",
            "consensusAddress": "42A6B9A722FDC26886551259CCA996BA792E0E25",
            "operator": "cosmosvaloper1t52xrxr6szrnsgw7sfjjr7e8p2cqp23zgvf9uy",
            "account": "cosmos1t52xrxr6szrnsgw7sfjjr7e8p2cqp23zdcassh"
          }
        ]
      }
    persistent_peers: |
      c6bf17fece321320682e7da17e869034833fdba9@validator-0.validator:26656,22b9dc9d04d60ae16df0434cafb71d0c80c871b1@validator-1.validator:26656,1f5dc71aaa5ddbd4dc23be65ca7f6eb57f670ae8@validator-2.validator:26656,4bfa741b9ccc1a0bdc847c82644d15bafaf2f556@validator-3.validator:26656
  labels:
    app.kubernetes.io/component: genesis
    rollcall.dev/network: fixture-5vkc
keys:
  armored: |
    -----BEGIN AGE ENCRYPTED FILE-----
    YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBrMU4xTGt3M1NOM3N4VFhT
    N3ZUNEFUT3NROHhwNWdkY1VPVmhGcU5MZUdFCkFJQ05TZHFrS2QrQjdoTWtqNTJ5
    cnYwSFZsT08zVDVSd1dDVWR1ZWtGMFUKLS0tIHlQN3RQZEVyRTZPNk90Rk81WDJp
    SDFRL05ZNHA5UkQ5NkRtODB2RDlndGMKcCgTA0Z1Kk/FfeEUmzE/SeEYbq4jljM6
    LtJsUeFeZ9pqzp4wBX4Y11iENo0q/MNgklKNQYQLI5CSxZbPuWBupKF/eHuoHSJ7
    G/sO38Wdy7Zv2pspvg9NIP7BOLFMi/2CSoLpwnwMjEqjvmb5JPAFiswJPe9molJY
    M6VrS1Ovw4qzDOJW53y9ZizKzHbQBAENS8CQAiZR5tOs4mAAEAr3sgwUaixctiZn
    uXwBoSIwoMPNwma3AxbUgxp4RlR2ISAts8NreaTuZTt72IZZf7JWvTKkZ1n81/0U
    8BhT90lTYamK15P+XlkkjsvekmaWVCU7PZn4f7RaAHImrCf9VjENdMCRimlOfMA4
    8daBb1gnLJITpjhI7InzNpQfVxdoakoHo1OGC9arR3qnIn9slTAXWgtYL/5PWbiL
    mKkOjtLNU0GTPLv+6WHwyOkgjXi/VhTjGhkeSmiuh/Eignt6C2JYAjNe0N0a1k5D
    OguaJ0hPbTVpzqddSWzlsx1jxzNDaYavkgAqTIP42esha1bzg2YhrkK74Lhpfr4Q
    qSIHnOtP4z4NpgwCctuvOS3wS8drKFqkY/twsu5cRqUP+gtAz8N+Op0ssD+kak0Y
    R69gjFJLdb2Ry9Rp+va8KYkqIMOeUNIJ8i4eqBkq36RhXLvQ792453bFxT3+Opel
    3C076OPhx5i6Q1Rh8g7tHSz6MvcDKe/lqCwfn7qatPwah0P+J0PfyTMbfiLMyAvA
    3pNuIZxD5FPladBfqFDJKFJZ58p9MLMSDBeOywS9mx5gndOsvqg5g+yrlZN/sQOP
    tVXzS3qkI0J4Og6Q4cAzxy+Jh7MziwMvJfHQNGsiux8tbaTYMHpo7UgMwz0G2ab0
    tew+wWN9WxunWqnbCbCUxRXFAVhXMXTlBnf0KoEyiz3VwI47U3HRfHywSBbcFKDQ
    BAWrRRiL3OI+G4oj/ppHrchwEKGKYaa/1a6z+vwu+vMU4s4l8p8xUCurWH6S27m6
    BbfuyBXbjJwLt4GIUgjukNk1T2UGVBB6AKyLEhyvTZp0CwPjCnSgyKDgpWPBEnQW
    qDx67PmldtMOOFYne5S1ahl09FdHAq+nzL3cEQv3PD86RADSknkZHq62TR4xtdxj
    QFzZe5/RwHzPh4VkrshayfrSZsMIjj/t9Q8/4UB8QtZczLqfErxRVZ7U8NVWZufj
    nptzgyVj0vdZq1pssqTlFiDFXjdcX2ymJyBSSr+Vakrl9J4D0JXbbnG2/ytIQbSw
    t6r8LRqv4hXme/YqwIqlAkgrFt+T/Qn8wQdZ8XD4FzJ6wFC9RpK5QMForMEQgVGH
    jTCHvwAXUPvG29bdsSOHao5d1AvDCkAQOIJss3LYPIOGrPrcY4GZCB9FsrIcowrb
    oI8hCNrE4iwl/JSwUJF0t1O4U/6gQI8ZoZWXpV/kP+jmp1ephMV0o818rY4bx/XH
    ZWNqx4k5ulOjlYz6njNQIvJH+XcK1kmD8g5EbK/gczIpSng8ZYRAOd3I9CdJzqgy
    1rY0L/YP9taiC+Qm0oT8zW2YoIDCwji+Q1lgiPq7mSEQ18VcThVAt4kRjVdWtWFU
    dx9AgpYJ8M+k3DzFOq4fVTOWggqZbATeeiEWzUHtNv6sy0fXhJWL7zZdxo2S5YQr
    +RFofM4ocMSYP48/fH7go5GLR58hzA6DgbmqoHk7gfnUw13mXLJv9N/pBlw7FSyL
    hat7oMB3D+yr9cJZH/Ay7GiRogGhOF4XX70Tgflpl387ooqWcu0eEzk5saQcGZcY
    wyOxRkXj4/MXv8mn3u45psarbMn4sBSV1NkVAXso3XP4w/W5XngrNf+O4D3F3rz7
    GNuBay81O3TpqaZ5ws1/EEn5X2kaWfen0as+uWnhtPy3IgnUo2YHeK+gEnbGiTvw
    dk4+CkwdCo8Gj2hE8XJdJ3xRsV89MvP29jyLFLPTbJ07/3IirR8cAtosQ5fiDfZE
    usw3Iu9p9IvNG4g+//eFT1WlXazUPr2J3yXN71zjkq5Tmxr07/nMGVXF6dplFzFc
    VLtpLsH3MGjyoX3jUSe//TAXfLtgpYNsrLoPTxQRGWqveyUeyudLdBwsSEC0MrGb
    TD6kJsGQYcC+8C+MDVZyUrgV3wTley5WER+RCE7/aVXQ6qXN0HOsjhVTQTNBInRw
    BeVn/fp3nfRC0OZ3KU4MMaHx/4iuW4BI1rppQKxZWPj/KAOk4hAHeYMXdfPmSr0p
    F216v5SnADXeO/iYzHMqGq1G1C/xhMfsN3gPYyWrUc7V2E26vZ9GTRP8eje9mGH3
    I+8+X9nB2AxBdQRsigjG2HW3HfmYgxnpg/Edy805coHqTHWFOpCMQ3IZJfNAFUYD
    XN3ZtDweAYTcBKubyT6qfRFECiTrffz5MOxa2rXhWeLm/pWIHYArWAgF6SVUm0+V
    KG/9dXlh4R7P1y7/+cmPedTIPjjBH78Q3EI1TWoyGc9oY6/KVWAerK/hJznE3ZoH
    KFsLasO+6QBCL+6qqTPQrg72lIxZLMBe4tvXy1x4UCdUzhkwOK6FTxAKT5Q/gYwR
    JARiz/1gEkgoWeibJ33LOG39GQIyR1gF0h8XgTWF5aWxN5k45DB6AuNSfwgM3WLn
    gOYVVYCpKSKByJDfXUdkZpBKPSN1IsOFEgDUyk5gCmDaLDpVaDfHRR9VXHzHUmSe
    sOdeuXAg+BJRNTDFq9KXylWCMbGCvc/cVruS39lQYLyQAv7ENiwHTxZ6nYLp9XA5
    culko0I8iJr2ZCOjfZQ0km1gbVGBW/yX8oufsFsf/LksCC5TOG997N2+T/Ba08Xl
    3Wf7bYQCo+q/qdtWnBfBjZzScFKTIlxdawnbIoZFAIKo8lnM/44cxTvlazziyfAF
    tiplw41/i/gL38FxvzaLJGQ0z0NAK/hbMy3+Ycrwhv6gIaMWOg+ouveAI6kY/SYs
    SeyTpH2lDeGIU6TedwRlvhJOn84pSZk2hkFkA22oXQWQorpCAIzR7tEmlW0ye0iY
    ZrjaDEbfXQHLuqEVk82yR+0XWu9R+Ja4WnYF+W9O9AErvD5aOmKRU6X4he+uiURA
    QxNnR4Fdy3NI3jsJGtkxJPUU8qv1Mb8lM2JpiSie6onPa1CXsDzopEOoVQ9Q37JP
    BwFg/U0lO0eUtmeeuZfjg1eQG4DaIUrmBsBstI0iNcfBuoRF8qF5Z5yFzPCfXQ5W
    JPExMUVinIypTYQtODEoF+q9nNY0RP0byT+gfTUZWWXQPe1StkZfaWC6WkkhX5tn
    xPibvrOKT7Jg3ownZ5PXi7gGv8qIlv4ln2FwQLsnk05sz/rx3m1dJhLFqBePeVOg
    VcAz/3jcwjvI5z7xAGz/cInFJ8DJ06OKloKY32W3CGO12pCEt+t4x/C2uxUE40b9
    cAgZnC/0tpze7dq/qSwNRw5+65Xv28frZlcxyfrwTGQfM6LpA4TqV9wEZYA0tBnY
    aRyIVxaCeIAvr8hfWsmfB5uRYjrVDUWuRQk5ubWTt+/ZK3ISorld/+PmWypkEsr7
    xkB5TVwnCz+oFwRSX2L9fPN/c0YqUTEOHpF+spMrt+j5XcZabzXD1Ml9xIQkIRVO
    xEHufP4M1qbrr62oillTxxvkblM6D8M9NtKfS9f+HhRq9vag0XK1zlcMT5QUkTzi
    eHsoqlyOnBn8vtsbd5xslPRV50NOeNhEwMOOLZz5z5/lYeNub7J0P/gkQuLmoTc1
    JycQEtwrXX9ZRt2LJz1RQ4/zZoeCncY984HX2sfKLkjBT6XsCvDQ90pfEyZ76HaI
    gwVE3HiSAN5SX1hGa70S/moe2tZ2JJ76xOMP4BgPUDm72sP58C41mhMbm1plcBag
    q2BPBMH7qkOwCWC7Fx3tNzATeDUDYB+wFbjvmbG+SYjMGoNf642Yf4hUA1ye8S79
    d0d7YKioKgPiBuMvcwPQd1+y44Pu3yFSYxPFll6EXYP92tUJIBBdgDqNBMz0j+2g
    QWeEdt6IDv9Uxc9c/5JvzZ4RJzLGdyLCbkrkJLh6rJZ4hKcLfapatgrvCwPD14GI
    B72znR/ZEfeMH8nVlMypiXzDyAL2J7jMZxLDi7YChQI9wSyWIrq5HUdui11mNQh2
    ksgURvdBEMTf6wEyF2vYPLoLG82isAd2lcQJXKZrIMZA4Aj91cl0tyoQEQi9Wm3y
    1ziH2LHE01qPKTWbuDbgxFgyKU1qo65KTyOvs1uv4HYbU/LpkTPUaANlcmWJsSdG
    Wc14S89A40oRiVeVeHH8lLGekLlylksv0d+NeU8kCwNiLsdz0K8eWp4Csgs0/Pjt
    zerMMOXn1KArKXedor+iQBKqSvH8HGGF5dvEvi3yEOoOlssGj8nPKzEpflKXeFBJ
    iJJBNFM25X+nWMMfllPQUKxUUbXzr3SlJXhbdjV7YTOy9hchBsWs4lAHSG6Ab75z
    /s/pXvUpRuNVIz4QpKEb1cRoZU1BxiYwR6WOaaUj3fC4Sy/gZ7LoIcQ49IMLaqNc
    zu0w8Hof3xMNa1mIdWHTFnW4bftFe+R9jXv4CUqor3z3dJBxyPtm2MFB6qnWPiZS
    UsZ1tDobNVWnOnYGG542CT/uXzzfVQjPIboWC441D/5kkQBrcVfh2mHg3EsuKTI+
    hcaVaHdzEbjuC2ErrgiJBLGm9Pki1CLvXraU/KJyP72Pw8a8Z2svFv/Wjq4qqEZa
    RjFnHfTXMZX5t71sBDWjCNT7wuQtpkMObNGnyUT3g4dJ3kugfzj5XQUMGBCUamp1
    /zb45vinWckWRqkXl3H2onSWxpxsZ9TyfuSH05ZJwgt8ULxvkGMjEfrvL+mN2iKk
    DvbG8PfvskYN2BZhRQEG79W9c2Bg47ajQst2eO2/XUiRYvB2IoTOpxb+NciZSnKF
    avgMB7rSi6uyrp00PLjnTe5gQPWveyhWTitUzgv7d2MUFn+6/pobr85ZbjFgFjFF
    M8b4eS1cqD7oG/zfov14Mb6TUR40GuQ6JNy91y2U5Z0s3IUGlLNU1cSKjjnW+/xm
    9CqxcQsv/OXj1CMBkQrEG1jBX97fr1/QdRs5TlGfuS9uDxCvU0LZbr5v9hXwseWv
    wIrwbhJ4KDGA+5UthcD4Rx5PsElpiwEyJjaSlkv8/jEoUcE3LMR0ylepibpMgkqx
    6P+BzDkShla0m5egyhzNPLfJ6AZPPm3zAitvvXHfu+4DrkQgqonNABE+yV1BgII8
    ELuGTQZEiC5lo0hmwMmst2hzoDLOUANSlbky2c/02Lqms4gqx6L3Gp+XYBsYqF7+
    iWG5Eeb6L+V+7jwz/BI9xa2U+4CgmojErDZxNwkTfzCpEMfGt/4hPUgwlqRnocD/
    urrEThM+fvddY+GyBX7wh8asXfdnAUUflnHA3va4TOQOxefmQgv35rkxpphHp1rh
    HqXxhRihNyHKntgmiHMm7z7sdcoDB7QwtBz/zahBOvzzqd6k7OaQg4Lr4t4iQkvY
    ozLPZY4ZFd7CHMXdx/oZBbovn5vCoBzvdX3Q1G/Vj+Js6+IdKOHHS2HHtRXnHw22
    CJaZVoxSWoAkG5Rw/8a6Axca2ZyX7BdTXjadxnU9reCDKDjkEl2gd8EgAbB/CIUP
    y9jo+UVecJN0ULXInJJ84wYqxPyfE3+wzo3kj2ZivUv6XewyRd2HeBdOIHjS8915
    oacxxvTXDLBPwPiIATDLY+zB25yvAGSsZ1rnrX1FNykWharDvMad8coNHdI+TbmI
    yUi8z2DQsEkmdp+p5SE7MjESiioO6vgx/RjklF7gIUaCWSmNS41ERl5w/AFRICeY
    82hkaLerDEeg/h4MChmBhXoiaVvgZBk4ychrtSQWoEqYK000kyy6+9pAt58dp1bU
    iFsY9ajv6CWivNdrEUColzuYRhdFI6UDeTrBJOGQtFkKbdyXr1tqYBT99IkVIP1R
    9rr/YYW6SY/zDiL8OhNTYuMYIeYub09yROP8QD1Bhl6f8OL4gb22Bpgb6umzfAhJ
    0Ykti/WKwzBUmnSiVHk04m0XwJpeSJ6EXepr2An2rFNBM6+F+e9SI+SWEwnrtwJM
    UO7QPKHp7s2kMIo8Yq/GsCpQyNG6qyh7wdAq4mPD7reIV6xe1het9TwXEzA1gLE3
    /pTeT7imu4M3RwLMErzX6gxGiSx1VqVQ8IuG9tYBqA7Tzyw3YKDMO06FviWdreWS
    VX29+MmxKgCteaIcl8Mrs8CptWQHYdlsV5bwe3KSJ/Rn0bnz8+eo1YwFA4Q4hpq2
    KBXyLFaqoageFw/j83m8glnj+NWgmK6zA4PI7v6A+4fXaiR7K7DKr6Q7BDr4SoET
    aNl3UxwcjPC1xq4WJMpcfIEQ5OaQXWVtta+n+SyOI2dLgt/r/2hfE87WsNcBs3vi
    DuUF9UW3BBQTlVFpOeBBVC8rmfjcq1VsJVMM84NbXWTLSW1SqD2AA6UOWTXlYzla
    STmxv6TN/ESw/n5jjp2nRico+sJ48fplkXLKcXkWne4PdlpgwTnYOnn4I9YdfU/7
    G7kgN3bFLu56tB8iTh1+0yHZw6NDDV/+w3ka3shdbLc7ZvJeJGpRTC8wRRPoggXj
    bDkRTJiE8sUak0IJSVAtI0uStYB4pGEGlgVK674O7J14l4VsEL8G42cGGJbwmvmC
    sIsd/E1D3e+4ZOELGEX64JbUB7O2A4nYzTYMqrIfJzT6nyoY7gWEzYRKQIvrZP2T
    FlcQX0p3CNKTAVso2Uf/Gw97VmfDSGV+C+6zoB7Ijm4hWfBfgJEt+t2uN+JWCpaO
    4Aibrudvw9An4pWMYg9LAnKR1jaNWtJ2KiHEEKTVkvfL+MQOoCou9P341/scW4Xl
    hk8gl2l2IWi/Cbg6ERgfbYb2Q3lPKO6u3+kgF1ClNYN7wt++W8KA6aqxw5AeA+C8
    P2emqsDxkOpTuJ4JneFYa+rf5VxYN1nqcgdPi0GiLy9YqA6z11NLmJ84GvV9C/u1
    qqoVmuNVSiN+GvU2zisMaGvvc9WoMVNDp0tA0NgsqIzIE3J4umqlxefb6wHyDDL5
    Wew9c5vE9BxLGQCKNTLeMAY6swR3ffYsuZi7q7zLr11LpmzItYDGStkkVZBmrPaD
    yZV2syLrcKE8u07F6GqXZXWNzSC8J1hK/0rEEmMJjEGT4ng6/OuCamwaG6VSPBqQ
    tO9O/oD/CETrIVvpyFa/dOKsNk3cKNiWPEgoBGu1qsZ6YeJHq60/5DcQFTZ4RCz1
    sVh1mYXybKos8meXcVutRWsWHuVYYRkOR/f5I2/zVVn6NvVzYuTymO81qDde4ySw
    HRptT+vvjFd83UH5vsLBODJVcqrnfi/0XBXqkQCYBZhqtCEgseLdkAEUYJ+ugwJY
    ioAgdGniHzExaRorZMeGh2wG1cZK3y3Jr+LSPhKhlykR8o4WUeNud56+bLmHm5Uy
    Um1xFW40bl6PQsN40IzWv7H7hIAfFjcIywTdvLYNOUwY/Tj9J4L/NWoNd+3Le179
    SCnnGUIj+GnAUcLaR6GshtO14sLDoDEa/ImtktWGsu2hyC7yncJPFJ40z4kcHi0H
    ov/8QvJlKEm4cCesmaliYtRSht8Q8rEHFrxh88+006PuWPAaKWcZTFhUT3BBuKQj
    kBA37vIY7YNeZ0KTv48DCOxMMCqf65Nob4bOsnLBFm+c33zAvH8iKEoBUHku1rn4
    aPzNB7LND8Sef/PaMI52xx4CGrfv66ijOsHkPOIq0vb5e3+KWZvs71yttksOKAc4
    RGXuX99w1gl/drrKd4EUvv6TOG2GzrSJRxknw9z27i6nBzb0P4cXsbssHIdmHFFf
    IFhjcmK1Pzv74AhNcXtvOG/5pl6+wI8tRItgrqk9E/JKcmJVuCP6Hzz1/GcVC0gs
    huuWq/73wu9TDObQYxYorXM0Dy7JfluksOPj+U4XvYpWFCFTqSrHZ+/eVTn4iIc6
    647O3AsJD45MjlIJdFqC
    -----END AGE ENCRYPTED FILE-----
  held:
  - fingerprint: 730C45650FE233BA205C265D324575F72C094A14
    kind: consensus
    validator: validator-0
  - fingerprint: 20915DF72A7017C6
    kind: operator
    validator: validator-0
  - fingerprint: 0068C864F5ED497C874623CF274C685C26ACC04D
    kind: consensus
    validator: validator-1
  - fingerprint: 0B1AFB285DA24A03
    kind: operator
    validator: validator-1
  - fingerprint: 196A2AD8313B6FA6414F93ED94A6FA4A6ACAF2BF
    kind: consensus
    validator: validator-2
  - fingerprint: DC6100F3DBE6C366
    kind: operator
    validator: validator-2
  - fingerprint: 2F195F6EEC31B485CD18BC46553325625AB46BDE
    kind: consensus
    validator: validator-3
  - fingerprint: 1ED0F0A1F4BA07AC
    kind: operator
    validator: validator-3
  - fingerprint: 6BE9E9A93460129838EADDDD48E31501D8D4C2A5
    kind: consensus
    validator: validator-4
  - fingerprint: D429757610284A2B
    kind: operator
    validator: validator-4
  - fingerprint: 42A6B9A722FDC26886551259CCA996BA792E0E25
    kind: consensus
    validator: validator-5
  - fingerprint: 7DDFFCB249DE7F7D
    kind: operator
    validator: validator-5
  recipients:
  - age1n4lq8mzf4p4ddkvgvmpc4dvn3tz9xwtdt4hn62ytqrtamm3zh52qajc0qe
  secrets:
  - validator-0-keys
  - validator-0-operator
  - validator-1-keys
  - validator-1-operator
  - validator-2-keys
  - validator-2-operator
  - validator-3-keys
  - validator-3-operator
  - validator-4-keys
  - validator-4-operator
  - validator-5-keys
  - validator-5-operator
kind: Backup
lock:
  previous:
  - acquiredAt: "2027-01-09T22:51:43.142710Z"
    endedAt: "2027-01-09T22:51:47.611374Z"
    ending: Released
    host: worker-4
    operation: scale-up
    pod: scale-pww9h-z29qm
    run:
      apiVersion: batch/v1
      kind: Job
      name: scale-pww9h
      uid: 0dc7d1ba-2f0f-4a8c-8a6f-cbed2327928c
    step: save-state
    token: 1
    user: admin
  token: 1
network:
  annotations:
    rollcall.dev/disposable: "true"
  name: fixture-5vkc
  spec:
    chain:
      adapter: cosmos
      chainID: interactions-1
      options:
        bech32Prefix: cosmos
        coinType: "118"
        denom: stake
        powerReduction: "1000000"
      rpc: http://{pod}.validator.{namespace}:26657
    drift:
      policy: adopt
      restoreStakes: true
    keys:
      consensusEntry: priv_validator_key.json
      operatorEntry: operator.mnemonic
      operatorSecret: '{name}-operator'
      publicEntry: pub_validator_key.json
      secret: '{pod}-keys'
    lock:
      ttlSeconds: 180
    safety:
      faultBudget: 1
      maxValidators: 6
      minValidators: 4
      signedBlocks: 5
    stake:
      amount: 100000000stake
    token: 1
    validators: 4
    wanted: 4
    workload:
      statefulSet: validator
  status:
    block:
      height: 2
      time: "2027-01-09T22:51:36.414383576Z"
    bonded: 4
    conditions:
    - lastTransitionTime: "2027-01-09T22:51:47Z"
      message: 'scale-up to 4 validators done at height 10: 4 bonded, 4 signing'
      observedGeneration: 2
      reason: Succeeded
      status: "False"
      type: Reconciling
    - lastTransitionTime: "2027-01-09T22:51:43Z"
      message: 'scale-up to 4 validators done at height 10: 4 bonded, 4 signing'
      observedGeneration: 2
      reason: Succeeded
      status: "False"
      type: Stalled
    - lastTransitionTime: "2027-01-09T22:51:47Z"
      message: all 4 validators are in the consensus set and signing
      observedGeneration: 2
      reason: AllSigning
      status: "True"
      type: Ready
    crdRevision: 7
    height: 10
    jailed: 0
    lastOperation:
      bonded: 4
      finishedAt: "2027-01-09T22:51:47Z"
      height: 10
      message: 'scale-up to 4 validators done at height 10: 4 bonded, 4 signing'
      phase: Succeeded
      run:
        apiVersion: batch/v1
        kind: Job
        name: scale-pww9h
        uid: 0dc7d1ba-2f0f-4a8c-8a6f-cbed2327928c
      signing: 4
      startedAt: "2027-01-09T22:51:43Z"
      step: save-state
      token: 1
      type: scale-up
      user: admin
      validators: 4
    lastRequest:
      by: job scale-pww9h of admin
      runUID: 0dc7d1ba-2f0f-4a8c-8a6f-cbed2327928c
      time: "2027-01-09T22:51:41Z"
      validators: 4
    manifests:
    - by: rollcall
      validators: 4
    - by: last-applied-configuration
      validators: 4
    members:
    - validator-0
    - validator-1
    - validator-2
    - validator-3
    observedGeneration: 2
    provenRevisions:
      validator-0: validator-6d4b897fcd
      validator-1: validator-6d4b897fcd
      validator-2: validator-6d4b897fcd
      validator-3: validator-6d4b897fcd
    revision: 12
    roster:
    - address: 730C45650FE233BA205C265D324575F72C094A14
      joinedHeight: 1
      operator: cosmosvaloper196cf2u4zdrzlpv2u86k4vrm6k6jkjwjq2z46f5
      ordinal: 0
      power: 100
      signing: true
      state: Bonded
    - address: 0068C864F5ED497C874623CF274C685C26ACC04D
      joinedHeight: 1
      operator: cosmosvaloper1exag55dpqv4vj9fnmgr3f24w3xv3pqe7jt3jne
      ordinal: 1
      power: 100
      signing: true
      state: Bonded
    - address: 196A2AD8313B6FA6414F93ED94A6FA4A6ACAF2BF
      joinedHeight: 1
      operator: cosmosvaloper1fa5ywmsu6henr2t3qz5l4emnr29rn06lzl3l84
      ordinal: 2
      power: 100
      signing: true
      state: Bonded
    - address: 2F195F6EEC31B485CD18BC46553325625AB46BDE
      joinedHeight: 1
      operator: cosmosvaloper149rndlcuesqz363dd6dyvx47wul7mrwejjwhhk
      ordinal: 3
      power: 100
      signing: true
      state: Bonded
    selector: app.kubernetes.io/component=validator,app.kubernetes.io/name=demo-chain,rollcall.dev/network=fixture-5vkc
    signing: 4
    token: 1
    validators: 4
    wanted: 4
    workloads:
    - name: statefulset/validator
      neededPods: 4
      quorumPods: 4
      validator: validator-3
source:
  namespace: fixture-5vkc
  uid: bb51418e-73d6-4e46-9034-f560231bbe5a
version: rollcall c3cdd378-dirty (go1.27.5, linux/amd64)
